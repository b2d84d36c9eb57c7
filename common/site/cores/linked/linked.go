// Package linked gives a program the cores that package cores has built into it.
package linked

import "raftworkbook/common/check/core"

// Cores has them by name. It's empty in a program that was built in another way.
var Cores = map[string]core.Algorithm{}
