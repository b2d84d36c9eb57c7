//go:build !unix

package limits

import "math"

// descriptors returns how many files and connections this process may have open.
func descriptors() int { return math.MaxInt32 }
