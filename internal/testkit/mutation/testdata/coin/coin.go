// Package coin is the subject of the tests of package mutation.
package coin

// Purse counts coins.
type Purse struct {
	coins int
}

// Add puts coins into the purse; a negative number is ignored.
func (p *Purse) Add(n int) {
	if n < 0 {
		return
	}
	p.coins += n
}

// Count returns the number of coins.
func (p *Purse) Count() int { return p.coins }
