// SPDX-License-Identifier: Apache-2.0

package servers

import "testing"

// MySQL returns a server whose binary log suits change capture. The superuser "test" needs no
// password, and Addr also serves TLS.
func MySQL(t testing.TB) *Server { return shared(t, "mysql") }

// MariaDB is like [MySQL].
func MariaDB(t testing.TB) *Server { return shared(t, "mariadb") }
