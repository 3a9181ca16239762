apiVersion: v2
name: outrider
description: Transactional outbox relay for PostgreSQL and MySQL
type: application
version: 0.11.0
kubeVersion: ">=1.27.0-0"
