apiVersion: v2
name: dunlin
description: An active/active real-time messaging cluster
type: application
version: 0.6.0
kubeVersion: ">=1.30.0-0"
annotations:
  licenses: Apache-2.0
