package registry

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/avro"
)

// This file contains the inverses of the functions in avro_logical.go. None of them rounds.

const secondsPerDay = 24 * 60 * 60

var (
	uuidText    = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)
	decimalText = regexp.MustCompile(`^([+-]?)(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d{1,4}))?$`)
	// belowNanos matches a fraction of a second that time.Parse would shorten.
	belowNanos = regexp.MustCompile(`[.,]\d{9}0*[1-9]`)
)

// timeKind returns the logical type of an int or a long if that is a date or a time, and else "".
func timeKind(node *avro.SchemaNode) string {
	switch {
	case node.Type == "int" && intTime(0, node.LogicalType) != "":
	case node.Type == "long" && longTime(0, node.LogicalType) != "":
	default:
		return ""
	}
	return node.LogicalType
}

// perSecond returns how many units of a time or timestamp make a second; 0 for other kinds.
func perSecond(kind string) int64 {
	switch kind[strings.LastIndex(kind, "-")+1:] {
	case "millis":
		return 1e3
	case "micros":
		return 1e6
	case "nanos":
		return 1e9
	}
	return 0
}

// timeNumber is the inverse of intTime and longTime.
func timeNumber(text, kind string) (int64, bool) {
	switch {
	case kind == "date":
		t, err := time.Parse(time.DateOnly, text)
		return t.Unix() / secondsPerDay, err == nil
	case strings.HasPrefix(kind, "time-"):
		text = "1970-01-01T" + text + "Z"
	case strings.HasPrefix(kind, "local-"):
		text += "Z"
	}
	t, err := time.Parse(time.RFC3339, text)
	units := perSecond(kind)
	if err != nil || units == 0 || belowNanos.MatchString(text) {
		return 0, false
	}
	n := t.Unix()*units + int64(t.Nanosecond())*units/1e9
	return n, time.Unix(n/units, n%units*(1e9/units)).Equal(t)
}

func uuidBytes(text string) ([]byte, error) {
	return hex.DecodeString(strings.ReplaceAll(text, "-", ""))
}

func durationBytes(v any) ([]byte, error) {
	var out []byte
	members, _ := v.(map[string]any)
	for _, name := range []string{"months", "days", "milliseconds"} {
		n, ok := wholeNumber(members[name])
		if !ok || n < 0 || n > math.MaxUint32 || len(members) != 3 {
			return nil, errors.New("a duration has months, days and milliseconds, each from 0 to 4294967295")
		}
		out = binary.LittleEndian.AppendUint32(out, uint32(n))
	}
	return out, nil
}

// decimalNumber is the number unscaled * 10^-scale.
type decimalNumber struct {
	unscaled *big.Int
	scale    int64
}

// parseDecimal reads a number, and keeps its trailing zeros.
func parseDecimal(text string) (decimalNumber, bool) {
	if len(text) > 4*maxDecimalDigits { // more than decimal prints
		return decimalNumber{}, false
	}
	parts := decimalText.FindStringSubmatch(text)
	if parts == nil {
		return decimalNumber{}, false
	}
	sign, whole, fraction := parts[1], parts[2], parts[3]
	exponent, _ := strconv.Atoi(parts[4]) // 0 if there is none
	unscaled, ok := new(big.Int).SetString(sign+whole+fraction, 10)
	return decimalNumber{unscaled: unscaled, scale: int64(len(fraction) - exponent)}, ok
}

// atScale returns the unscaled number for another scale, or nil if that would lose digits.
func (d decimalNumber) atScale(scale int64) *big.Int {
	if scale >= d.scale {
		return new(big.Int).Mul(d.unscaled, powerOfTen(scale-d.scale))
	}
	quotient, rest := new(big.Int).QuoRem(d.unscaled, powerOfTen(d.scale-scale), new(big.Int))
	if rest.Sign() != 0 {
		return nil
	}
	return quotient
}

// decimalBytes is the inverse of decimal and bigDecimal.
func decimalBytes(v any, node *avro.SchemaNode) ([]byte, error) {
	text, _ := v.(string)
	if number, isNumber := v.(json.Number); isNumber {
		text = string(number)
	}
	d, ok := parseDecimal(text)
	if !ok {
		return nil, invalid(v, node)
	}
	unscaled := d.unscaled
	if node.LogicalType == "decimal" {
		if unscaled = d.atScale(int64(node.Scale)); unscaled == nil {
			return nil, fmt.Errorf("%.40s has more than %d digits after the point", text, node.Scale)
		}
		if len(new(big.Int).Abs(unscaled).String()) > node.Precision {
			return nil, fmt.Errorf("%.40s exceeds the precision of %d digits, %d of them after the point", text, node.Precision, node.Scale)
		}
	}
	content := twosComplement(unscaled)
	if node.LogicalType == "big-decimal" {
		if len(content) > maxDecimalDigits || max(d.scale, -d.scale) > maxDecimalDigits {
			return nil, fmt.Errorf("%.40s has too many digits", text)
		}
		return binary.AppendVarint(appendSized(nil, content), d.scale), nil
	}
	if node.Type == "fixed" && len(content) < node.Size {
		sign := byte(int8(content[0]) >> 7)
		content = append(bytes.Repeat([]byte{sign}, node.Size-len(content)), content...)
	}
	return content, nil
}

// twosComplement returns the shortest big-endian form of a number, with at least one byte.
func twosComplement(n *big.Int) []byte {
	negative := n.Sign() < 0
	if negative {
		n = new(big.Int).Not(n)
	}
	b := n.FillBytes(make([]byte, n.BitLen()/8+1))
	if negative {
		for i := range b {
			b[i] = ^b[i]
		}
	}
	return b
}
