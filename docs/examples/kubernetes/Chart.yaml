apiVersion: v2
name: starling
description: A cluster of starling agents, for membership, failure detection and events
type: application
version: 2.0.0-dev
appVersion: 2.0.0-dev
