package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// ErrUnknownSetting is returned for a Kafka setting that is in neither table.
var ErrUnknownSetting = errors.New("unknown setting")

// SettingType is the type of a Kafka setting. String returns Kafka's name for it.
type SettingType uint8

// The types in use.
const (
	TypeBoolean SettingType = iota + 1
	TypeString
	TypeInt
	TypeLong
	TypeDouble
	TypeList
	TypeShort
)

// Setting describes a Kafka setting.
type Setting struct {
	Name string
	Type SettingType
	// Default is nil for null.
	Default *string
	// ReadOnly marks broker settings whose change needs a restart. Others can be changed at run time, through the metadata log.
	ReadOnly bool
	// Derived marks broker settings that follow from other keys. Clients can see them, but not set them.
	Derived bool
	// Synonyms of a topic setting are the broker settings that provide its default, most specific first. Synonyms of a broker setting are
	// the settings for the same value in different units, including itself, most specific first.
	Synonyms []Synonym
	// Doc describes the setting to users in one or two sentences.
	Doc string
	// NoEffect says why the setting has no effect, as a clause. It is empty for a setting that has one.
	NoEffect string
	// Deferred is set if the setting has an effect only from metadata.EffectiveSettingsVersion on, although it could be stored before. It says
	// what a value other than the default does, as a clause.
	Deferred string
	// Unlisted marks the broker settings that DescribeConfigs shows only where they are set.
	Unlisted bool
	// Refused marks unlisted settings that cannot safely be ignored. Only values that change nothing are accepted.
	Refused bool

	clusterWide bool     // a value for one broker is ignored
	wasStatic   bool     // builds before metadata.EffectiveSettingsVersion refuse or ignore it in the metadata
	anyNegative bool     // every negative number is stored as -1, the only one that earlier builds read
	min, max    float64  // bounds of a number
	oneOf       []string // allowed values of a string or of the elements of a list; nil allows any
	check       func(value string) error
	allowed     string // describes the valid values where the other fields do not
}

// Synonym is a broker setting that provides the value of another one in a different unit: its own value times Scale.
type Synonym struct {
	Name  string
	Scale int64
}

// Normalize validates a value and returns it as Kafka would print it.
func (s *Setting) Normalize(value string) (string, error) {
	if s.Refused {
		if err := s.refusal(value); err != nil {
			return "", err
		}
		return strings.Join(SplitList(value), ","), nil
	}
	v := strings.TrimSpace(value)
	if !utf8.ValidString(v) || strings.ContainsRune(v, 0) {
		return "", s.invalid(value, "not valid text")
	}
	switch s.Type {
	case TypeBoolean:
		if v = strings.ToLower(v); v != "true" && v != "false" {
			return "", s.invalid(value, "Expected value to be either true or false")
		}
	case TypeShort, TypeInt, TypeLong:
		bits := map[SettingType]int{TypeShort: 16, TypeInt: 32, TypeLong: 64}[s.Type]
		n, err := strconv.ParseInt(v, 10, bits)
		if err != nil {
			return "", s.invalid(value, "Not a number of type "+s.Type.String())
		}
		if s.anyNegative {
			n = max(n, -1)
		}
		if float64(n) < s.min || float64(n) > s.max {
			return "", s.invalid(value, s.bounds())
		}
		v = strconv.FormatInt(n, 10)
	case TypeDouble:
		f, err := strconv.ParseFloat(v, 64)
		if err != nil || math.IsNaN(f) || f < s.min || f > s.max {
			return "", s.invalid(value, s.bounds())
		}
	case TypeList:
		var elements []string
		for _, e := range SplitList(v) {
			if s.oneOf != nil && !slices.Contains(s.oneOf, e) {
				return "", s.invalid(value, "Elements must be of "+strings.Join(s.oneOf, ", "))
			}
			if s.oneOf == nil || !slices.Contains(elements, e) { // a choice counts once
				elements = append(elements, e)
			}
		}
		v = strings.Join(elements, ",")
	default:
		if s.oneOf != nil && !slices.Contains(s.oneOf, v) {
			return "", s.invalid(value, "String must be one of: "+strings.Join(s.oneOf, ", "))
		}
	}
	if s.check != nil {
		if err := s.check(v); err != nil {
			return "", s.invalid(value, err.Error())
		}
	}
	return v, nil
}

// SplitList returns the elements of a list value, without surrounding spaces. A blank value has no elements.
func SplitList(v string) []string {
	if strings.TrimSpace(v) == "" {
		return nil
	}
	elements := strings.Split(v, ",")
	for i := range elements {
		elements[i] = strings.TrimSpace(elements[i])
	}
	return elements
}

func (s *Setting) invalid(value, why string) error {
	const longest = 200
	if len(value) > longest {
		value = value[:longest] + "..."
	}
	return fmt.Errorf("%w: Invalid value %s for configuration %s: %s", ErrInvalidValue, value, s.Name, why)
}

func (s *Setting) bounds() string {
	switch {
	case s.Type == TypeDouble || s.max < float64(math.MaxInt32):
		return fmt.Sprintf("Value must be between %s and %s", s.format(s.min), s.format(s.max))
	default:
		return "Value must be at least " + strconv.FormatInt(int64(s.min), 10)
	}
}

// format returns a bound, without an exponent if the setting is an integer.
func (s *Setting) format(bound float64) string {
	if s.Type == TypeDouble {
		return fmt.Sprint(bound)
	}
	return strconv.FormatFloat(bound, 'f', 0, 64)
}

func (t SettingType) String() string {
	return [...]string{"", "BOOLEAN", "STRING", "INT", "LONG", "DOUBLE", "LIST", "SHORT"}[t]
}

// Constructors for the tables. Numbers have a lower bound; their only upper bound is that of their type unless atMost sets one.

func boolean(name string, value bool, doc string) Setting {
	return Setting{Name: name, Type: TypeBoolean, Default: text(strconv.FormatBool(value)), Doc: doc}
}

func number(name string, t SettingType, value, least int64, doc string) Setting {
	return Setting{Name: name, Type: t, Default: text(strconv.FormatInt(value, 10)), min: float64(least), max: math.Inf(1), Doc: doc}
}

func word(name, value string, oneOf []string, doc string) Setting {
	return Setting{Name: name, Type: TypeString, Default: text(value), oneOf: oneOf, Doc: doc}
}

func list(name, value string, oneOf []string, doc string) Setting {
	return Setting{Name: name, Type: TypeList, Default: text(value), oneOf: oneOf, Doc: doc}
}

func (s Setting) null() Setting                          { s.Default = nil; return s }
func (s Setting) atMost(v float64) Setting               { s.max = v; return s }
func (s Setting) checked(f func(v string) error) Setting { s.check = f; return s }
func (s Setting) allowing(text string) Setting           { s.allowed = text; return s }
func (s Setting) readOnly() Setting                      { s.ReadOnly = true; return s }
func (s Setting) derived() Setting                       { s.ReadOnly, s.Derived = true, true; return s }
func (s Setting) synonyms(same ...Synonym) Setting       { s.Synonyms = same; return s }
func (s Setting) synonym(name string) Setting            { s.Synonyms = []Synonym{{name, 1}}; return s }
func (s Setting) deferred(effect string) Setting         { s.Deferred = effect; return s }
func (s Setting) newlyDynamic() Setting                  { s.wasStatic = true; return s }
func (s Setting) orNegative() Setting                    { s.anyNegative = true; return s }
func (s Setting) onlyClusterWide() Setting               { s.clusterWide = true; return s }

// noEffect marks a setting that has no effect, for the reason that was given as its Doc.
func (s Setting) noEffect() Setting {
	s.NoEffect, s.Doc = s.Doc, "No effect: "+s.Doc+"."
	return s
}

func text(s string) *string { return &s }

// Allowed describes the valid values to users.
func (s *Setting) Allowed() string {
	switch {
	case s.allowed != "":
		return s.allowed
	case s.Refused:
		return strings.Join(append([]string{"empty"}, s.oneOf[1:]...), " or ")
	case s.oneOf != nil && s.Type == TypeList:
		return "a list of " + strings.Join(s.oneOf, ", ")
	case s.oneOf != nil:
		return strings.Join(s.oneOf, ", ")
	case s.Type == TypeBoolean:
		return "true, false"
	case s.Type == TypeList:
		return "a list, separated by commas"
	case s.Type == TypeString:
		return "any text"
	case !math.IsInf(s.max, 1):
		return s.format(s.min) + " to " + s.format(s.max)
	}
	return "at least " + strconv.FormatInt(int64(s.min), 10)
}
