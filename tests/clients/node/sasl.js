// Prints the ten records of a topic, which has the name of the mechanism, with kafkajs. The arguments are those of python/sasl.py.
const { readFileSync } = require('fs')
const { Kafka, logLevel } = require('kafkajs')

const [address, mechanism, username, password, authority] = process.argv.slice(2)
const ca = readFileSync(authority)
const login = mechanism === 'mTLS'
  ? { ssl: { ca, cert: readFileSync(username), key: readFileSync(password) } }
  : { ssl: { ca }, sasl: { mechanism, username, password } }

async function main() {
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING, connectionTimeout: 30000, ...login })
  const consumer = kafka.consumer({ groupId: `${mechanism}-kafkajs`, maxWaitTimeInMs: 100 })
  await consumer.connect()
  await consumer.subscribe({ topic: mechanism, fromBeginning: true })
  const values = []
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ message }) => {
      if (values.push(message.value.toString()) === 10) resolve()
    }
    consumer.run({ eachMessage }).catch(reject)
  })
  await consumer.disconnect()
  console.log(values.join('\n'))
}

main().catch((error) => {
  console.error(error)
  process.exit(1)
})
