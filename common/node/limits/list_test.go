package limits

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHasLongList_CountsTokens(t *testing.T) {
	list := func(tokens int) []byte {
		numbers := tokens - len("[]")
		return []byte("[0" + strings.Repeat(",0", numbers-1) + "]")
	}

	require.False(t, HasLongList(list(maxTokens)))
	require.True(t, HasLongList(list(maxTokens+1)))
}
