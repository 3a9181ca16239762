package pglogin

import "testing"

func TestChangeOfSettingsOmitsCommonOnes(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ from, to, want string }{
		{``, `set a = 1;`, `set a = 1;`},
		{`set a = 1; set b = 'x y'; set c = on;`, `set a = 1; set b = 'x y'; set d = 2;`, `reset c; set d = 2;`},
		{`set a = 1;`, `set a = 10;`, `reset a;set a = 10;`},
		{`set a = "x;y"`, `set a = "x;z"`, `reset a;set a = "x;z"`},
	} {
		if got := changeSettings(test.from, test.to); got != test.want {
			t.Errorf("got %q for %+v", got, test)
		}
	}
}
