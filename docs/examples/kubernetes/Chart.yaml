apiVersion: v2
name: starling
description: A cluster of starling agents, for membership, failure detection and events
type: application
version: 1.0.0
appVersion: 1.0.0
