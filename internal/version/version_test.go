package version

import "testing"

func TestVersionComesFromTheFlagOrTheBuildInformation(t *testing.T) {
	for _, c := range []struct{ flag, module, want string }{
		{"v2.0.0", "v1.2.3", "v2.0.0"},
		{"dev", "v1.2.3", "v1.2.3"},
		{"", "v1.2.3-rc.1", "v1.2.3-rc.1"},
		{"dev", "v1.2.3+dirty", "v1.2.3-dirty"},
		{"dev", "v0.0.0-20260102030405-0123456789ab", "01234567"},
		{"dev", "v1.2.4-0.20260102030405-0123456789ab+dirty", "01234567-dirty"},
		{"dev", "(devel)", "dev"},
		{"", "", "dev"},
	} {
		if got := choose(c.flag, c.module); got != c.want {
			t.Errorf("flag %q, module %q: version %q, want %q", c.flag, c.module, got, c.want)
		}
	}
}
