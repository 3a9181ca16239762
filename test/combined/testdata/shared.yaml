{{/* The parts that the configurations have in common. */}}

{{define "process"}}
listen: 127.0.0.1:{{.MetricsPort}}
log: {level: info, format: json}
relay: {poll_max: 500ms, soft_timeout: 5s, grace: 20s}
metrics: {event_types: [OrderPlaced], database_every: 5s, sample_every: 5s}
tracing:
  endpoint: {{.Services}}
  headers: [{name: X-Tenant, value: tenant-secret}]
admin:
  listen: 127.0.0.1:{{.AdminPort}}
  prefix: /outbox
  tls: {cert_file: {{.CertFile}}, key_file: {{.KeyFile}}}
  tokens:
  {{- range $role, $hash := .TokenHashes}}
    - {name: {{$role}}, role: {{$role}}, hash: "{{$hash}}"}
  {{- end}}
  oidc:
    issuer: {{.Services}}
    client_id: outrider
    redirect_url: "https://127.0.0.1:{{.AdminPort}}/outbox/login/callback"
    programs: {name_claim: client_id, marker_claim: client_id}
  trusted_proxies: [127.0.0.1]
  proxy: {user_header: X-Forwarded-Email}
  grants: [{user: "*", role: viewer}, {program: deployer, role: operator}]
  mask: {fields: [email], headers: [authorization]}
{{end}}

{{define "source"}}
  - name: shop
    {{- if eq .Dialect "sqlite"}}
    sqlite: {path: shop.db}
    {{- else if .RDS}}
    {{.Dialect}}:
      dsn: "{{.IAMDSN}}"
      aws:
        access_key_id: AKIDTEST
        secret_access_key: test-key
        region: {{.Region}}
        assume_role: {arn: "arn:aws:iam::123456789012:role/relay", external_id: {{.ExternalID}}, endpoint: "{{.Services}}"}
    {{- else}}
    {{.Dialect}}: {dsn: "{{.DSN}}", max_conns: 2}
    {{- end}}
    operations:
      approval: {above: 1000, verbs: [discard]}
      max_failure_percent: 100
{{end}}

{{define "schemas"}}
    schemas:
      dir: schemas
      registry: {url: {{.Services}}, token: {file: registry-token}}
      default_version: "1"
      match: "type:OrderPlaced"
{{end}}

{{/* Cleanup runs when a relay first starts. The scenario starts all later runs. */}}
{{define "cleanup"}}
      every: 7d
      busy_percent: 100
      max_latency: unlimited
      max_replication_lag: unlimited
      blackouts: [{days: [{{.BlackoutDay}}], from: "03:00", to: "04:00", zone: UTC}]
      {{- if eq .Archive "s3"}}
      archive:
        format: parquet
        s3: {endpoint: {{.S3.Endpoint}}, region: local, bucket: {{.Name}}, access_key_id: {{.S3.AccessKey}}, secret_access_key: {{.S3.SecretKey}}}
      {{- else if eq .Archive "table"}}
      archive: {table: true}
      {{- else}}
      archive: {dir: archive, format: {{.Archive}}}
      {{- end}}
{{end}}

{{define "webhook"}}
  - name: orders
    from: earliest
    match: "{{.Match}}"
    routes: [{match: "aggregate_type:order", to: "{{.Receiver}}/events"}, {to: "{{.Receiver}}/other"}]
    http:
      allow: [127.0.0.1/32]
      secrets: [{file: signing-key}]
    validate: enforce
    dead_letter: {{.Receiver}}/dead-letters
    sla: {max_age: 1h, event_types: [{type: OrderPlaced, max_age: 30m}]}
    retry: {immediate: 0, base: 10ms, cap: 10ms, max_attempts: 2}
    retries: [{match: "type:OrderShipped", retry: {max_attempts: 3}}]
    breaker: {unknowns: 100, cap: 250ms}
    breakers: [{match: "type:OrderShipped", breaker: {cap: 250ms}}]
{{end}}

{{define "worker"}}
    url: {{.Receiver}}/tasks
    http:
      allow: [127.0.0.1/32]
      secrets: [{file: signing-key}]
    concurrency: 2
    rate: 1000/s
    poll: 250ms
    retry_delay: 10ms
    backoff: {cap: 20ms}
    max_attempts: 2
    sla: {max_age: 1h}
{{end}}
