package kafkaenv

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
)

// Topic is an entry of KAFKA_CREATE_TOPICS. A count of -1 and an empty policy stand for the defaults.
type Topic struct {
	Name       string
	Partitions int32
	Replicas   int16
	Policy     string
}

const maxTopics = 10_000

var topicEntry = regexp.MustCompile(`^([A-Za-z0-9._-]{1,249})(?::([1-9]\d{0,5})?(?::([1-9]\d{0,2})?(?::(compact|delete|compact,delete|delete,compact)?)?)?)?$`)

// Topics returns the topics that KAFKA_CREATE_TOPICS, or Debezium's CREATE_TOPICS, asks for. Like those images, it goes on after a
// malformed entry: the error describes the first, and the topics are valid even then.
func Topics(environ []string) (all []Topic, err error) {
	v := lookup(environ, "KAFKA_CREATE_TOPICS")
	if other := lookup(environ, "CREATE_TOPICS"); strings.Contains(other.value, ":") {
		v = v.or(other)
	}
	separator := lookup(environ, "KAFKA_CREATE_TOPICS_SEPARATOR").value
	list := strings.Trim(v.value, `"'`) // Compose keeps the quotes of NAME="value"
	list = strings.ReplaceAll(list, cmp.Or(strings.Trim(separator, `"'`), ","), " ")
	for entry := range strings.FieldsSeq(list) {
		m := topicEntry.FindStringSubmatch(entry)
		switch {
		case m == nil || m[1] == "." || m[1] == "..":
			err = cmp.Or(err, v.invalid("%+.200q is not NAME:PARTITIONS:REPLICAS, with :compact or :delete as an option", entry))
			continue
		case len(all) == maxTopics:
			return all, v.invalid("more than %d topics", maxTopics)
		}
		partitions, _ := strconv.Atoi(cmp.Or(m[2], "-1")) // the pattern admits only numbers that fit
		replicas, _ := strconv.Atoi(cmp.Or(m[3], "-1"))
		all = append(all, Topic{m[1], int32(partitions), int16(replicas), m[4]})
	}
	return all, err
}
