apiVersion: v1
kind: Service
metadata:
  {{- include "outrider.metadata" (list .) | nindent 2 }}
spec:
  selector:
    {{- include "outrider.selector" . | nindent 4 }}
  # Console sessions are held in the memory of one relay.
  sessionAffinity: ClientIP
  ports:
    - {name: metrics, port: {{ .Values.ports.metrics }}, targetPort: metrics}
    {{- if .Values.config.admin }}
    - {name: admin, port: {{ .Values.ports.admin }}, targetPort: admin}
    {{- end }}
