package simulation

import _ "github.com/zkctl/zkctl/test/ballast" // fewer garbage collections
