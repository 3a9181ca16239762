# Added to the example in docs/guides/kubernetes.md.
config:
  metrics: {sample_every: off}
  relay: {max_bytes: 16000000}
  admin:
    tokens: [{name: test, hash: "sha256:0000000000000000000000000000000000000000000000000000000000000000"}]
  destinations: [{name: orders, log: {}, from: earliest}]
migration:
  env:
    - name: DATABASE_URL
      valueFrom: {secretKeyRef: {name: shop-database, key: owner}}
serviceMonitor: {enabled: true, labels: {release: prometheus}}
prometheusRule: {enabled: true}
podLabels: {team: shop}
nodeSelector: {kubernetes.io/os: linux}
volumes: [{name: certificates, secret: {secretName: certificates}}]
volumeMounts: [{name: certificates, mountPath: /certificates}]
