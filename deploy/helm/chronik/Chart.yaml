apiVersion: v2
name: chronik
description: A Kafka-compatible cluster
type: application
# A release replaces this version, and adds appVersion: the default tag of the image.
version: 0.1.0
# The StatefulSet numbers its pods from 1, which is stable from this version on.
kubeVersion: ">=1.31.0-0"
keywords: [kafka, streaming]
