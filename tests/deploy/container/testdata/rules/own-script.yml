# A script of the user, mounted where the image has one too, that ends with Confluent's.
services:
  kafka:
    image: confluentinc/cp-kafka:7.5.0
    command: bash /run.sh
    volumes: ["./own-script.sh:/run.sh"]
    labels:
      advertises: PLAINTEXT://kafka:9092
