// SPDX-License-Identifier: Apache-2.0

package session

import "context"

// CheckSyntax implements query.Session.
func (s *session) CheckSyntax(ctx context.Context, text string) error {
	ctx, account := withChildAccount(ctx)
	defer account.Close()
	if err := reserveSyntax(ctx, text); err != nil {
		return err
	}
	return s.checkSyntax(ctx, text)
}

func (s *session) checkSyntax(ctx context.Context, text string) error {
	c, err := parseCommand(text)
	switch {
	case err != nil:
		return err
	case c != nil && (c.verb == verbDeclare || c.verb == verbPrepare):
		return s.checkSyntax(ctx, blankBefore(text, c.source))
	case c != nil:
		return nil
	}
	_, err = s.parseOrdinary(text)
	if err != nil && s.translatesNames() { // an earlier statement may create a type
		_, expandedErr := s.parseOrdinary(withAnyTypes(text))
		if expandedErr == nil {
			return nil
		}
	}
	return err
}
