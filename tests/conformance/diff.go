package main

// diff is a plain longest common subsequence: the blocks are short. Equal lines far from a change are left out.
func diff(a, b []string) []string {
	n, m := len(a), len(b)
	l := make([][]int, n+1)
	for i := range l {
		l[i] = make([]int, m+1)
	}
	for i := n - 1; i >= 0; i-- {
		for j := m - 1; j >= 0; j-- {
			if a[i] == b[j] {
				l[i][j] = l[i+1][j+1] + 1
			} else {
				l[i][j] = max(l[i+1][j], l[i][j+1])
			}
		}
	}
	var out []string
	for i, j := 0, 0; i < n || j < m; {
		switch {
		case i < n && j < m && a[i] == b[j]:
			out = append(out, "  "+a[i])
			i, j = i+1, j+1
		case i < n && (j == m || l[i+1][j] >= l[i][j+1]):
			out = append(out, "- "+a[i])
			i++
		default:
			out = append(out, "+ "+b[j])
			j++
		}
	}
	return nearChanges(out, 1)
}

// nearChanges keeps changed lines and so many lines around them.
func nearChanges(lines []string, around int) []string {
	var out []string
	gap := false
	for i, l := range lines {
		near := false
		for j := max(0, i-around); j <= min(len(lines)-1, i+around); j++ {
			near = near || lines[j][0] != ' '
		}
		if near {
			if gap {
				out = append(out, "  ...")
			}
			out, gap = append(out, l), false
		} else {
			gap = len(out) > 0
		}
	}
	return out
}
