#!/bin/bash
# Testcontainers starts a ZooKeeper beside the broker.
echo "zookeeper-server-start: nothing was started, because a single Chronik node needs no ZooKeeper" >&2
