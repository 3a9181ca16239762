apiVersion: v1
kind: Secret
metadata:
  {{- include "outrider.metadata" (list . "config") | nindent 2 }}
data:
  outrider.yaml: {{ include "outrider.config" . | b64enc }}
