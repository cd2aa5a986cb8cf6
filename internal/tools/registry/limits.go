package registry

import (
	"fmt"
	"time"
)

const (
	maxResponseBytes = 8 << 20  // of the registry
	maxSchemaBytes   = 8 << 20  // of a schema with all that it refers to
	maxReferences    = 256      // of a schema, direct or not
	maxCached        = 1024     // schemas
	maxCachedBytes   = 32 << 20 // of their text
	maxDecodedBytes  = 64 << 20 // estimated size of the values of one key or value
	maxNesting       = 100      // of Protobuf messages, as in Google's libraries for C++ and Java
	valueBytes       = 32       // what any value counts, besides its content

	// failureLifetime is how long an unknown or invalid schema is not asked for again.
	failureLifetime = time.Minute
)

var errTooLarge = fmt.Errorf("it takes more than %d MiB when decoded", maxDecodedBytes>>20)

// budget counts the estimated bytes of one decoded key or value. A few bytes can stand for very many values.
type budget int

func (b *budget) spend(bytes int) error {
	if *b += budget(bytes); *b > maxDecodedBytes {
		return errTooLarge
	}
	return nil
}
