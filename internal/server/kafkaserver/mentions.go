package kafkaserver

import "fmt"

// maxMentions is how often a request may ask for all of one group or transaction. Each answer may be far larger than the name.
const maxMentions = 10

var errMentions = fmt.Errorf("the request names the group more than %d times", maxMentions)

// mentions counts the names in one request.
type mentions map[string]int

// exceeded counts a name, and reports whether it has come too often.
func (m mentions) exceeded(name string) bool {
	m[name]++
	return m[name] > maxMentions
}
