package pollquery

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// null is SQL NULL among the values of a status.
const null = "NULL"

// isFlag reports whether a column has a boolean type.
func isFlag(c *rowstore.Column) bool { return c.Is("truth") }

// valueTest is the condition that a column has one of the values or, if negated, another value.
type valueTest struct {
	column  *rowstore.Column
	values  []string
	negated bool
}

// valueTest recognizes =, <>, IN, IS NULL and tests of flags, and their disjunctions on one column.
func (t Table) valueTest(condition tokens) (valueTest, bool) {
	var all valueTest
	operands := condition.disjuncts()
	for _, operand := range operands {
		one, ok := t.simpleValueTest(operand.unwrap())
		if ok && isFlag(one.column) {
			one, ok = one.asFlag()
		}
		if !ok || all.column != nil && all.column != one.column || one.negated && len(operands) > 1 {
			return all, false
		}
		all.column, all.negated = one.column, one.negated
		all.values = appendNew(all.values, one.values...)
	}
	if !all.column.Null && len(all.values) > 1 {
		all.values = slices.DeleteFunc(all.values, func(v string) bool { return v == null })
	}
	if i := slices.Index(all.values, null); i >= 0 { // the relay writes the first value
		all.values = append(slices.Delete(all.values, i, i+1), null)
	}
	return all, true
}

func (t Table) simpleValueTest(ts tokens) (valueTest, bool) {
	if column := t.column(ts); column != nil {
		return valueTest{column: column, values: []string{"true"}}, isFlag(column)
	}
	if column := t.column(ts[min(len(ts), 1):]); column != nil && ts[0].is("not", "!") {
		return valueTest{column: column, values: []string{"false"}}, isFlag(column) || column.Is("number")
	}
	i := ts.index("is", "=", "==", "<>", "!=", "in")
	if i < 1 {
		return valueTest{}, false
	}
	left, operator, right := ts[:i], ts[i], ts[i+1:]
	test := valueTest{negated: operator.is("<>", "!=")}
	if operator.is("in") && left[i-1].is("not") {
		left, test.negated = left[:i-1], true
	}
	if test.column = t.column(left); test.column == nil && !operator.is("is", "in") {
		if column, fallback := t.coalesced(left); column != nil && !test.negated {
			values, ok := literals([]tokens{right, fallback})
			if ok && values[0] == values[1] {
				return valueTest{column: column, values: []string{values[0], null}}, true
			}
		}
		test.column, right = t.column(right), left
	}
	if test.column == nil {
		return test, false
	}
	list := []tokens{right}
	switch arguments, isAny := right.call("any"); {
	case operator.is("is"):
		for phrase, values := range map[string][]string{"null": {null}, "true": {"true"}, "false": {"false"}, "not true": {"false", null}} {
			if right.are(phrase) {
				test.values = values
			}
		}
		return test, test.values != nil
	case operator.is("in"):
		list = right.unwrap().split(",")
	case isAny && len(arguments) == 1 && !test.negated:
		if array := uncast(arguments[0]); array.at(0).is("array") && array.at(1).is("[") && array.at(len(array)-1).is("]") {
			list = array[2 : len(array)-1].split(",")
		}
	}
	var ok bool
	test.values, ok = literals(list)
	return test, ok
}

// asFlag writes the values of a boolean column as true and false.
func (v valueTest) asFlag() (valueTest, bool) {
	flag := valueTest{column: v.column}
	for _, value := range v.values {
		set, err := strconv.ParseBool(value)
		switch {
		case value == null:
			flag.values = append(flag.values, null)
		case err != nil || v.negated && len(v.values) > 1: // MySQL's boolean is a small integer
			return v, true
		default:
			flag.values = append(flag.values, strconv.FormatBool(set != v.negated))
		}
	}
	return flag, true
}

// coalesced returns the arguments of coalesce(column, fallback).
func (t Table) coalesced(ts tokens) (column *rowstore.Column, fallback tokens) {
	if arguments, ok := ts.unwrap().call("coalesce", "ifnull"); ok && len(arguments) == 2 {
		return t.column(arguments[0]), arguments[1]
	}
	return nil, nil
}

// literals returns the values of constants, if a mapping can list all of them.
func literals(list []tokens) (values []string, ok bool) {
	for _, ts := range list {
		switch ts = uncast(ts); {
		case len(ts) == 2 && ts[0].is("-") && ts[1].kind == number:
			values = append(values, "-"+ts[1].value)
		case len(ts) != 1:
			return nil, false
		case ts[0].is("true", "false"):
			values = append(values, strings.ToLower(ts[0].value))
		case ts[0].kind == number && strings.Trim(ts[0].value, "0123456789") == "",
			ts[0].kind == text && ts[0].value != "" && ts[0].value != null && !strings.Contains(ts[0].value, `\`):
			values = append(values, ts[0].value)
		default:
			return nil, false
		}
	}
	return values, len(values) > 0
}

// lossyTypes are those to which a cast can change the result of a comparison.
var lossyTypes = []string{"date", "time", "int", "integer", "bigint", "smallint", "signed", "unsigned", "char", "boolean"}

// uncast removes parentheses, and the casts that ORMs add for enumerations and times.
func uncast(ts tokens) tokens {
	ts = ts.unwrap()
	value, typeName := ts.before("::"), ts.after("::")
	if arguments, ok := ts.call("cast"); ok && len(arguments) == 1 {
		value, typeName = arguments[0].before("as"), arguments[0].after("as")
	}
	notType := func(t token) bool {
		return !t.isName() && !t.is(".", "[", "]", "::") || t.is("and", "or", "is", "at", "in", "like")
	}
	if len(typeName) == 0 || slices.ContainsFunc(typeName, notType) || typeName[0].is(lossyTypes...) {
		return ts
	}
	if inner := uncast(value); len(value.unwrap()) < len(value) || len(inner.outer()) <= 1 {
		return inner
	}
	return ts // the cast applies only to the last operand
}

// timeTest compares a column with the current time minus an age.
type timeTest struct {
	column *rowstore.Column
	past   bool // the column must be before that time
	age    time.Duration
	orNull bool // NULL also passes
}

// timeTest recognizes "column < now() - interval", also with "or column is null".
func (t Table) timeTest(condition tokens) (timeTest, bool) {
	operands := condition.disjuncts()
	if len(operands) == 1 {
		return t.simpleTimeTest(condition.unwrap())
	}
	for i := 0; len(operands) == 2 && i < 2; i++ {
		test, isTime := t.simpleTimeTest(operands[i].unwrap())
		if other, ok := t.valueTest(operands[1-i]); ok && isTime && other.column == test.column && other.isNull() {
			test.orNull = true
			return test, true
		}
	}
	return timeTest{}, false
}

func (v valueTest) isNull() bool { return slices.Equal(v.values, []string{null}) }

func (t Table) simpleTimeTest(ts tokens) (test timeTest, ok bool) {
	i := ts.index("<", "<=", ">", ">=")
	if i < 0 {
		return test, false
	}
	left, right := ts[:i], ts[i+1:]
	test.past = ts[i].is("<", "<=")
	if base, _ := shifted(left); isNow(base) {
		left, right, test.past = right, left, !test.past
	}
	subject, added := shifted(left)
	now, offset := shifted(right)
	if column, fallback := t.coalesced(subject); column != nil && isNow(fallback) && offset == added && ts[i].is("<=", ">=") {
		test.column, test.orNull = column, true
	} else {
		test.column = t.column(subject)
	}
	test.age = added - offset
	return test, test.column != nil && isNow(now) && (test.column.Is("time") || t.Dialect == outrider.SQLite && test.column.Is("text"))
}

var nowExpression = regexp.MustCompile(`^(?:(?:now|sysdate|clock_timestamp|statement_timestamp|transaction_timestamp)\(\d?\)|` +
	`(?:current_timestamp|localtimestamp|utc_timestamp)(?:\(\d?\))?|datetime\('now'\))(?:attimezone'utc')?$`)

func isNow(ts tokens) bool {
	return nowExpression.MatchString(strings.ToLower(strings.NewReplacer(" ", "", "`", "").Replace(uncast(ts).String())))
}

// shifted separates a time from the interval that is added to it.
func shifted(ts tokens) (base tokens, offset time.Duration) {
	ts = ts.unwrap()
	base, amount, negative := ts.before("+", "-"), ts.after("+", "-"), ts.index("-") >= 0
	if arguments, ok := ts.call("date_add", "date_sub"); ok && len(arguments) == 2 {
		base, amount, negative = arguments[0], arguments[1], strings.EqualFold(ts[0].value, "date_sub")
	} else if arguments, ok := ts.call("datetime"); ok && len(arguments) == 2 {
		base, amount = slices.Concat(ts[:2], arguments[0], ts[len(ts)-1:]), arguments[1]
	}
	offset, ok := interval(amount)
	switch {
	case !ok:
		return ts, 0
	case negative:
		return base, -offset
	}
	return base, offset
}

var (
	intervalExpression = regexp.MustCompile(`^(?:interval)?([+-]?\d{1,9}(?:\.\d+)?)(?:\*interval1)?([a-z]+?)s?(?:::interval)?$`)
	intervalUnits      = map[string]time.Duration{
		"microsecond": time.Microsecond, "millisecond": time.Millisecond, "s": time.Second, "sec": time.Second, "second": time.Second,
		"min": time.Minute, "minute": time.Minute, "h": time.Hour, "hour": time.Hour, "d": 24 * time.Hour, "day": 24 * time.Hour,
	}
)

// interval reads "interval '5 seconds'", "interval 5 second", "5 * interval '1 second'" and "'-5 seconds'".
func interval(ts tokens) (time.Duration, bool) {
	m := intervalExpression.FindStringSubmatch(strings.ToLower(strings.NewReplacer(" ", "", "'", "").Replace(ts.unwrap().String())))
	if m == nil {
		return 0, false
	}
	n, err := strconv.ParseFloat(m[1], 64)
	length := n * float64(intervalUnits[m[2]])
	return time.Duration(length), err == nil && intervalUnits[m[2]] > 0 && max(length, -length) < 1<<62
}

func appendNew(list []string, values ...string) []string {
	for _, value := range values {
		if !slices.Contains(list, value) {
			list = append(list, value)
		}
	}
	return list
}
