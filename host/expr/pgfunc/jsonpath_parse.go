// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"cmp"
	"regexp"
	"strings"
)

var (
	// pathToken matches a string, a number, a word, a variable or a sign.
	pathToken = regexp.MustCompile(`^(?:"(?:[^"\\]|\\.)*"|(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?\b|` +
		`\$?[\pL_][\pL\d_]*|\*\*|&&|\|\||[=!<>]=|<>|[-+*$@.,?!<>()\[\]])`)
	pathWord = regexp.MustCompile(`^[\pL_]`)

	errPath = unparsable("the JSON path is invalid, or has an unsupported part such as / or .datetime()")
)

var pathMethods = map[string]pathStep{"type": typeMethod, "size": sizeMethod}

// A compiledPath does not depend on a document. See pathExpr.
type compiledPath struct {
	text   string
	strict bool
	items  pathExpr
}

// A pathTerm has either items or a condition, since a parenthesis can begin both.
type pathTerm struct {
	items     pathExpr
	condition pathCondition
}

// A pathParser has one method for each level of precedence. After an error it has no more tokens,
// and its results must not be evaluated.
type pathParser struct {
	tokens []string
	err    error
	// filters and subscripts count those that enclose the current token, for @ and last.
	filters, subscripts int
}

func compilePath(text string) (*compiledPath, error) {
	var p pathParser
	for rest := strings.TrimLeft(text, whitespace); rest != ""; {
		token := pathToken.FindString(rest)
		if token == "" || len(text) > maxPatternBytes {
			return nil, errPath
		}
		p.tokens = append(p.tokens, token)
		rest = strings.TrimLeft(rest[len(token):], whitespace)
	}
	path := &compiledPath{text: text, strict: !p.accept("lax") && p.accept("strict")}
	term := p.disjunction()
	if p.err != nil || len(p.tokens) > 0 {
		return nil, cmp.Or(p.err, errPath)
	}
	path.items = term.items
	if term.condition != nil {
		path.items = conditionItem(term.condition)
	}
	return path, nil
}

// conditionItem selects the result of a condition, in which unknown is null.
func conditionItem(condition pathCondition) pathExpr {
	results := [...]*jsonValue{
		pathFalse:   {kind: jsonBoolean, source: "false"},
		pathUnknown: {kind: jsonNull, source: "null"},
		pathTrue:    {kind: jsonBoolean, source: "true"},
	}
	return func(s *pathState, emit pathSink) error {
		truth, err := condition(s)
		if err != nil {
			return err
		}
		return emit(results[truth])
	}
}

func (p *pathParser) peek() string {
	if len(p.tokens) == 0 {
		return ""
	}
	return p.tokens[0]
}

func (p *pathParser) next() string {
	token := p.peek()
	p.tokens = p.tokens[min(1, len(p.tokens)):]
	return token
}

func (p *pathParser) accept(token string) bool {
	return p.peek() == token && p.next() == token
}

func (p *pathParser) require(valid bool) {
	if !valid {
		p.tokens, p.err = nil, cmp.Or(p.err, errPath)
	}
}

func (p *pathParser) asItems(term pathTerm) pathExpr {
	p.require(term.items != nil)
	return term.items
}

func (p *pathParser) asCondition(term pathTerm) pathCondition {
	p.require(term.condition != nil)
	return term.condition
}

func (p *pathParser) parenthesized() pathTerm {
	p.require(p.accept("("))
	term := p.disjunction()
	p.require(p.accept(")"))
	return term
}

func (p *pathParser) disjunction() pathTerm { return p.connective("||", pathTrue, p.conjunction) }
func (p *pathParser) conjunction() pathTerm { return p.connective("&&", pathFalse, p.predicate) }

// connective parses operands of && or ||. Once one has the decisive value, the rest is not evaluated.
func (p *pathParser) connective(sign string, decisive pathTruth, operand func() pathTerm) pathTerm {
	term := operand()
	for p.accept(sign) {
		left, right := p.asCondition(term), p.asCondition(operand())
		term.condition = func(s *pathState) (pathTruth, error) {
			x, err := left(s)
			if err != nil || x == decisive {
				return x, err
			}
			y, err := right(s)
			if decisive == pathTrue {
				return max(x, y), err
			}
			return min(x, y), err
		}
	}
	return term
}

func (p *pathParser) predicate() pathTerm {
	if p.accept("!") {
		p.require(p.peek() == "(" || p.peek() == "exists")
		operand := p.asCondition(p.primary())
		return pathTerm{condition: func(s *pathState) (pathTruth, error) {
			truth, err := operand(s)
			return pathTrue - truth, err
		}}
	}
	left := p.sum()
	results, isComparison := pathComparisons[p.peek()]
	switch {
	case isComparison:
		p.next()
		test := func(x, y *jsonValue) pathTruth { return compareItems(results, x, y) }
		return pathTerm{condition: anyPair(p.asItems(left).unwrap(), p.asItems(p.sum()).unwrap(), test)}
	case p.accept("starts"):
		p.require(p.accept("with") && p.peek() != "$" && strings.IndexAny(p.peek(), `"$`) == 0)
		return pathTerm{condition: anyPair(p.asItems(left).unwrap(), p.asItems(p.primary()), onStrings(strings.HasPrefix))}
	case p.accept("like_regex"):
		pattern := p.regularExpression()
		test := onStrings(func(text, _ string) bool { return pattern.MatchString(text) })
		return pathTerm{condition: anyPair(p.asItems(left).unwrap(), constantItem(jsonStringOf("")), test)}
	case p.accept("is"):
		operand := p.asCondition(left)
		p.require(p.accept("unknown"))
		return pathTerm{condition: func(s *pathState) (pathTruth, error) {
			truth, err := operand(s)
			return truthOf(truth == pathUnknown), err
		}}
	}
	return left
}

// onStrings returns a test that is unknown unless both items are strings.
func onStrings(test func(x, y string) bool) func(x, y *jsonValue) pathTruth {
	return func(x, y *jsonValue) pathTruth {
		if x.kind != jsonString || y.kind != jsonString {
			return pathUnknown
		}
		return truthOf(test(x.text(), y.text()))
	}
}

// regularExpression parses what follows like_regex. The only supported flag is i.
func (p *pathParser) regularExpression() *regexp.Regexp {
	source, flags := p.quoted(), "p" // a dot matches no newline
	if p.accept("flag") {
		flags += p.quoted()
		p.require(flags == "p" || flags == "pi")
	}
	translated, translateErr := patternForRE2(source, flags)
	pattern, compileErr := regexp.Compile(translated)
	p.require(translateErr == nil && compileErr == nil)
	return pattern
}

// quoted parses a string, which can have the escapes of JSON.
func (p *pathParser) quoted() string {
	value, err := parseJSON(p.next())
	if err != nil || value.kind != jsonString {
		p.require(false)
		return ""
	}
	return value.text()
}

func (p *pathParser) sum() pathTerm {
	term := p.product()
	for p.peek() == "+" || p.peek() == "-" {
		op := p.next()
		term.items = pathArithmetic(op, p.asItems(term), p.asItems(p.product()))
	}
	return term
}

func (p *pathParser) product() pathTerm {
	term := p.steps()
	for p.accept("*") {
		term.items = pathArithmetic("*", p.asItems(term), p.asItems(p.steps()))
	}
	return term
}

// steps parses a first item with the members, subscripts and filters after it.
func (p *pathParser) steps() pathTerm {
	if p.accept("-") { // only a literal can have a sign
		p.require(numberSyntax.MatchString(p.peek()))
		return pathTerm{items: p.literal("-" + p.next())}
	}
	term := p.primary()
	for {
		switch {
		case p.accept("."):
			term.items = p.afterDot(p.asItems(term))
		case p.accept("["):
			term.items = p.asItems(term).then(p.subscript())
			p.require(p.accept("]"))
		case p.accept("?"):
			p.filters++
			condition := p.asCondition(p.parenthesized())
			p.filters--
			term.items = p.asItems(term).unwrap().then(filterStep(condition))
		default:
			return term
		}
	}
}

func (p *pathParser) afterDot(x pathExpr) pathExpr {
	switch {
	case p.accept("**"):
		return x.then(allLevels)
	case p.accept("*"):
		return x.unwrap().then(allMembers)
	case !pathWord.MatchString(p.peek()):
		return x.unwrap().then(memberStep(p.quoted()))
	}
	name := p.next()
	if p.accept("(") {
		p.require(p.accept(")") && pathMethods[name] != nil)
		return x.then(pathMethods[name])
	}
	return x.unwrap().then(memberStep(name))
}

func (p *pathParser) subscript() pathStep {
	if p.accept("*") {
		return allElements
	}
	p.subscripts++
	var ranges []pathRange
	for ranges == nil || p.accept(",") {
		from := p.asItems(p.sum())
		to := from
		if p.accept("to") {
			to = p.asItems(p.sum())
		}
		ranges = append(ranges, pathRange{from, to})
	}
	p.subscripts--
	return subscriptStep(ranges)
}

func (p *pathParser) primary() pathTerm {
	switch {
	case p.peek() == "(":
		return p.parenthesized()
	case p.accept("exists"):
		return pathTerm{condition: existsCondition(p.asItems(p.parenthesized()))}
	case p.accept("$"):
		return pathTerm{items: func(s *pathState, emit pathSink) error { return emit(s.root) }}
	case p.accept("@"):
		p.require(p.filters > 0)
		return pathTerm{items: func(s *pathState, emit pathSink) error { return emit(s.current) }}
	case p.accept("last"):
		p.require(p.subscripts > 0)
		return pathTerm{items: func(s *pathState, emit pathSink) error { return emit(s.last) }}
	case strings.HasPrefix(p.peek(), "$"):
		return pathTerm{items: variableItem(p.next()[1:])}
	}
	return pathTerm{items: p.literal(p.next())}
}

// literal converts a token that must be a scalar of JSON.
func (p *pathParser) literal(token string) pathExpr {
	canonical, err := Normalize(token, "jsonb", "")
	if err != nil {
		p.require(false)
		return nil
	}
	value, _ := cutJSON(canonical)
	return constantItem(value)
}

func constantItem(item *jsonValue) pathExpr {
	return func(_ *pathState, emit pathSink) error { return emit(item) }
}

func variableItem(name string) pathExpr {
	return func(s *pathState, emit pathSink) error {
		i, _ := s.variables.find(name)
		if i < 0 {
			return invalid("the JSON path has a variable without a value")
		}
		return emit(s.variables.parts[i])
	}
}
