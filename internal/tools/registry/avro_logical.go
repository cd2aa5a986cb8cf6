package registry

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/twmb/avro"
)

// maxDecimalDigits bounds the scale and the bytes of a decimal that is converted. Databases have up to 1,000 digits.
const maxDecimalDigits = 1000

// logicalTypes are those of the specification. The library converts them itself unless it gets a function for each by name.
var logicalTypes = []string{"decimal", "big-decimal", "uuid", "duration", "date", "time-millis", "time-micros", "timestamp-millis", "timestamp-micros",
	"timestamp-nanos", "local-timestamp-millis", "local-timestamp-micros", "local-timestamp-nanos"}

type duration struct {
	Months       uint32 `json:"months"`
	Days         uint32 `json:"days"`
	Milliseconds uint32 `json:"milliseconds"`
}

// logical returns the readable form of a value with a logical type. It returns v if the type is unknown or does not fit the value, as the
// specification demands.
func logical(v any, node *avro.SchemaNode) any {
	text := ""
	switch value := v.(type) {
	case int32:
		text = intTime(int64(value), node.LogicalType)
	case int64:
		text = longTime(value, node.LogicalType)
	case []byte:
		switch bytesKind(node) {
		case "decimal":
			text = decimal(value, int64(node.Scale))
		case "big-decimal":
			text = bigDecimal(value)
		case "uuid":
			text = fmt.Sprintf("%x-%x-%x-%x-%x", value[:4], value[4:6], value[6:8], value[8:10], value[10:])
		case "duration":
			part := binary.LittleEndian.Uint32
			return duration{part(value), part(value[4:]), part(value[8:])}
		}
	}
	if text == "" {
		return v
	}
	return text
}

// bytesKind returns the logical type of bytes or a fixed, or "" if it has none that applies.
func bytesKind(node *avro.SchemaNode) string {
	switch kind := node.LogicalType; {
	case kind == "decimal" && node.Precision > 0 && node.Scale <= maxDecimalDigits:
	case kind == "big-decimal" && node.Type == "bytes":
	case kind == "uuid" && node.Size == 16:
	case kind == "duration" && node.Size == 12:
	default:
		return ""
	}
	return node.LogicalType
}

// looksLikeDecimal reports whether the bytes of a decimal that cannot be converted would be taken for
// another number in base64.
func looksLikeDecimal(b []byte, node *avro.SchemaNode) bool {
	if !strings.HasSuffix(bytesKind(node), "decimal") {
		return false
	}
	_, isNumber := parseDecimal(base64.StdEncoding.EncodeToString(b))
	return isNumber
}

func intTime(n int64, kind string) string {
	switch kind {
	case "date":
		return formatTime(time.Unix(n*24*60*60, 0), time.DateOnly)
	case "time-millis":
		return timeOfDay(n, time.Millisecond)
	}
	return ""
}

func longTime(n int64, kind string) string {
	if kind == "time-micros" {
		return timeOfDay(n, time.Microsecond)
	}
	layout := time.RFC3339Nano
	kind, local := strings.CutPrefix(kind, "local-")
	if local {
		layout = "2006-01-02T15:04:05.999999999"
	}
	switch kind {
	case "timestamp-millis":
		return formatTime(time.UnixMilli(n), layout)
	case "timestamp-micros":
		return formatTime(time.UnixMicro(n), layout)
	case "timestamp-nanos":
		return formatTime(time.Unix(0, n), layout)
	}
	return ""
}

func formatTime(t time.Time, layout string) string {
	if t = t.UTC(); t.Year() < 0 || t.Year() > 9999 {
		return ""
	}
	return t.Format(layout)
}

func timeOfDay(n int64, unit time.Duration) string {
	if n < 0 || n >= int64(24*time.Hour/unit) {
		return ""
	}
	return formatTime(time.Unix(0, n*int64(unit)), "15:04:05.999999")
}

// bigDecimal formats a number as Avro bytes, followed by its scale as an Avro int.
func bigDecimal(b []byte) string {
	size, n := binary.Varint(b)
	if n <= 0 || size < 0 || size >= int64(len(b)-n) {
		return ""
	}
	digits, rest := b[n:n+int(size)], b[n+int(size):]
	if scale, n := binary.Varint(rest); n == len(rest) {
		return decimal(digits, scale)
	}
	return ""
}

// decimal formats a big-endian two's complement number with all digits of its scale.
func decimal(b []byte, scale int64) string {
	if len(b) == 0 || len(b) > maxDecimalDigits || scale > maxDecimalDigits || scale < -maxDecimalDigits {
		return ""
	}
	n := new(big.Int).SetBytes(b)
	if b[0]&0x80 != 0 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
	}
	if scale < 0 { // zeros in place of the exponent would be read back with the scale 0
		return fmt.Sprintf("%dE+%d", n, -scale)
	}
	return new(big.Rat).SetFrac(n, powerOfTen(scale)).FloatString(int(scale))
}

func powerOfTen(exponent int64) *big.Int {
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(exponent), nil)
}
