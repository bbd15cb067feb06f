apiVersion: v2
name: starling
description: A cluster of starling agents, for membership, failure detection and events
type: application
version: 0.1.0
appVersion: 0.1.0
