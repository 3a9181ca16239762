package cli

import (
	"fmt"
	"io"
	"math"
	"os"
	"strconv"
	"strings"
)

// eventRate is a flag in events per second. It accepts 50, 50/s, 600/m and 1000/h.
type eventRate float64

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *eventRate) UnmarshalText(text []byte) error {
	number, unit, _ := strings.Cut(strings.ToLower(string(text)), "/")
	seconds := map[string]float64{"": 1, "s": 1, "sec": 1, "second": 1, "m": 60, "min": 60, "minute": 60, "h": 3600, "hour": 3600}[strings.TrimSpace(unit)]
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if err != nil || seconds == 0 || n <= 0 || math.IsNaN(n) || math.IsInf(n, 0) {
		return fmt.Errorf("%q is not a positive rate such as 50/s or 600/m", text)
	}
	*r = eventRate(n / seconds)
	return nil
}

// readFlagFile reads the nonempty file that a flag names, or standard input for "-".
func readFlagFile(a *app, flag, path string, limit int64) ([]byte, error) {
	in := a.in
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, usagef("--%s: %v", flag, err)
		}
		defer file.Close() //nolint:errcheck // it is only read
		in = file
	}
	data, err := io.ReadAll(io.LimitReader(in, limit+1))
	switch {
	case err != nil:
		return nil, usagef("--%s: %v", flag, err)
	case int64(len(data)) > limit:
		return nil, usagef("--%s: %q is larger than %d bytes", flag, path, limit)
	case len(data) == 0:
		return nil, usagef("--%s: %q is empty", flag, path)
	}
	return data, nil
}
