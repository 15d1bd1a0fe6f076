// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
)

// streamCatalog is Stream for a catalogQuery. Unlike the PostgreSQL port, native sessions use that only for
// queries of information_schema.
func (s *session) streamCatalog(
	ctx context.Context, stmt *ast.QueryStatement, r query.StreamRequest,
) ([]types.Field, query.Rows, error) {
	st, err := s.prepareCatalog(ctx, stmt, nil)
	if err != nil {
		return nil, nil, err
	}
	if err := checkStreamedNames(st.columns); err != nil {
		return nil, nil, err
	}

	// The catalog infers the types of all parameters.
	values, err := parseArguments(r.Parameters)
	if err != nil {
		return nil, nil, err
	}
	if len(values) != len(st.parameters) {
		return nil, nil, errArgumentCount(len(st.parameters), len(values))
	}
	arguments := make(query.Arguments, len(values))
	for i, value := range values {
		arguments[i], err = value.decode(st.parameters[i].Type)
		if err != nil {
			return nil, nil, query.ParameterError(i+1, err)
		}
	}
	result, err := st.run(ctx, query.Call{Arguments: arguments})
	return fieldsOf(st.columns), result.Rows, err
}

// checkStreamedNames rejects the results that PostgreSQL's protocol can describe, but a stream cannot.
func checkStreamedNames(columns []query.Column) error {
	names := map[string]bool{}
	for _, c := range columns {
		names[c.Name] = true
	}
	if len(columns) > 0 && len(names) == len(columns) && !names[""] {
		return nil
	}
	return query.NewError(fault.SQLUnsupported, "the columns of the result need distinct names", "name them with AS")
}
