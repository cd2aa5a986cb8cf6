#!/bin/bash
# Stands for the scripts with which Kafka's images start the broker. Confluent's reads this file, so settings added to it must count.
file=/etc/kafka/kafka.properties
[ ! -s $file ] || exec kafka-server-start $file
exec kafka-server-start
