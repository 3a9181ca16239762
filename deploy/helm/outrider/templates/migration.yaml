{{- if .Values.migration.enabled }}
{{- $migration := .Values.migration }}
{{- $container := include "outrider.container" (dict "Values" .Values "env" $migration.env) }}
# The job runs before the release's own Secret exists.
apiVersion: v1
kind: Secret
metadata:
  {{- include "outrider.metadata" (list . "migrate") | nindent 2 }}
  annotations:
    {{- include "outrider.migrationHook" . | nindent 4 }}
    helm.sh/hook-weight: "-1"
data:
  outrider.yaml: {{ include "outrider.config" . | b64enc }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "outrider.metadata" (list . "migrate") | nindent 2 }}
  annotations:
    {{- include "outrider.migrationHook" . | nindent 4 }}
spec:
  backoffLimit: {{ $migration.backoffLimit }}
  activeDeadlineSeconds: {{ $migration.activeDeadlineSeconds }}
  template:
    metadata:
      labels:
        {{- include "outrider.instance" . | nindent 8 }}
        app.kubernetes.io/component: migration
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations: {{ toJson $migration.podAnnotations }}
    spec:
      {{- include "outrider.pod" (dict "Values" .Values "secret" (printf "%s-migrate" (include "outrider.name" .))) | nindent 6 }}
      serviceAccountName: {{ $migration.serviceAccountName | default (ternary "default" (include "outrider.serviceAccount" .) .Values.serviceAccount.create) }}
      restartPolicy: Never
      # The image has no shell, so each step is a container.
      initContainers:
        {{- range $i, $source := .Values.config.sources }}
        {{- range $set := prepend ($migration.sets | default list) "" | uniq }}
        - name: source-{{ $i }}{{ with $set }}-{{ . }}{{ end }}
          args: [migrate, up, -c, /etc/outrider/outrider.yaml, --source, {{ quote $source.name }}{{ with $set }}, --set, {{ . }}{{ end }}]
          {{- $container | nindent 10 }}
        {{- end }}
        {{- end }}
      containers:
        - name: validate
          args: [config, validate]
          {{- $container | nindent 10 }}
{{- end }}
