package registry

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// readJSON reads a document that json.Valid has accepted, which also bounds its depth. Numbers stay
// text. Unlike json.Unmarshal, it refuses an object that has a key twice.
func readJSON(doc []byte) (any, error) {
	dec := json.NewDecoder(bytes.NewReader(doc))
	dec.UseNumber()
	return readValue(dec, new(budget))
}

func readValue(dec *json.Decoder, spent *budget) (any, error) {
	token, err := dec.Token()
	if err != nil {
		return nil, err
	}
	switch token {
	case json.Delim('['):
		return readArray(dec, spent)
	case json.Delim('{'):
		return readObject(dec, spent)
	}
	return token, nil
}

func readArray(dec *json.Decoder, spent *budget) (any, error) {
	items := []any{}
	for dec.More() {
		if err := spent.spend(valueBytes); err != nil {
			return nil, err
		}
		item, err := readValue(dec, spent)
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	_, err := dec.Token()
	return items, err
}

func readObject(dec *json.Decoder, spent *budget) (any, error) {
	members := map[string]any{}
	for dec.More() {
		if err := spent.spend(valueBytes); err != nil {
			return nil, err
		}
		token, err := dec.Token()
		if err != nil {
			return nil, err
		}
		key, _ := token.(string) // valid JSON has no other keys
		if _, repeated := members[key]; repeated {
			return nil, fmt.Errorf("an object has the key %.40q twice", key)
		}
		if members[key], err = readValue(dec, spent); err != nil {
			return nil, err
		}
	}
	_, err := dec.Token()
	return members, err
}

// describeJSON returns a short form of a result of readJSON, for errors.
func describeJSON(v any) string {
	switch v := v.(type) {
	case nil:
		return "null"
	case map[string]any:
		return "an object"
	case []any:
		return "an array"
	case string:
		return fmt.Sprintf("%.40q", v)
	}
	return fmt.Sprintf("%.40s", fmt.Sprint(v))
}
