apiVersion: v2
name: millrace
description: A Kafka-compatible broker, as a StatefulSet of one or more nodes
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.27.0-0"
