package sqltext

import (
	"iter"
	"strings"
)

const byteOrderMark = "\uFEFF"

// A token is a word, a quoted string or name, a parameter or a single symbol.
type token struct {
	text  string
	start int // the offset of the first byte
}

func (t token) end() int { return t.start + len(t.text) }

// is reports whether the token is the given keyword or symbol.
func (t token) is(keyword string) bool {
	// Comparing the lengths excludes Unicode case folding, which SQLite does not perform.
	return len(t.text) == len(keyword) && strings.EqualFold(t.text, keyword)
}

func (t token) isParameter() bool { return strings.IndexByte("?:@$#", t.text[0]) >= 0 }

// tokenize yields the tokens of sql, without whitespace and comments.
func tokenize(sql string) iter.Seq[token] {
	return func(yield func(token) bool) {
		for start := 0; start < len(sql); {
			if length := blankLength(sql[start:]); length > 0 {
				start += length
				continue
			}
			t := token{text: sql[start : start+tokenLength(sql[start:])], start: start}
			if !yield(t) {
				return
			}
			start = t.end()
		}
	}
}

// blankLength returns the length of the whitespace or comment at the start of text, or 0 if there is none.
func blankLength(text string) int {
	switch {
	case isSpace(text[0]):
		return 1
	case strings.HasPrefix(text, byteOrderMark):
		return len(byteOrderMark)
	case strings.HasPrefix(text, "--"):
		return skipPast(text, 2, "\n")
	case strings.HasPrefix(text, "/*"):
		return skipPast(text, 2, "*/")
	}
	return 0
}

// tokenLength returns the length of the token at the start of text.
func tokenLength(text string) int {
	switch first := text[0]; first {
	case '\'', '"', '`':
		return quotedLength(text)
	case '[':
		return skipPast(text, 1, "]")
	case '?':
		return skipWhile(text, 1, isDigit)
	case ':', '@', '$', '#':
		return namedParameterLength(text)
	default:
		if isWordByte(first) {
			return skipWhile(text, 1, isWordByte)
		}
		return 1
	}
}

// quotedLength returns the length of the quoted string or name at the start of text. A doubled quote does not end it.
func quotedLength(text string) int {
	quote := text[:1]
	end := skipPast(text, 1, quote)
	for strings.HasPrefix(text[end:], quote) {
		end = skipPast(text, end+1, quote)
	}
	return end
}

// namedParameterLength returns the length of the named parameter at the start of text. As in Tcl, a name can contain
// "::" and can end with text in parentheses, e.g. $a::b(c).
func namedParameterLength(text string) int {
	end := skipWhile(text, 1, isWordByte)
	for strings.HasPrefix(text[end:], "::") {
		end = skipWhile(text, end+2, isWordByte)
	}
	if end > 1 && strings.HasPrefix(text[end:], "(") {
		return skipPast(text, end, ")")
	}
	return end
}

// skipPast returns the offset after the first terminator in text[start:], or len(text) if there is none.
func skipPast(text string, start int, terminator string) int {
	if i := strings.Index(text[start:], terminator); i >= 0 {
		return start + i + len(terminator)
	}
	return len(text)
}

// skipWhile returns the offset of the first byte in text[start:] that does not match, or len(text) if there is none.
func skipWhile(text string, start int, matches func(byte) bool) int {
	end := start
	for end < len(text) && matches(text[end]) {
		end++
	}
	return end
}

func isSpace(b byte) bool { return b == ' ' || '\t' <= b && b <= '\r' }

func isDigit(b byte) bool { return '0' <= b && b <= '9' }

func isWordByte(b byte) bool {
	return 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || isDigit(b) || b == '_' || b == '$' || b >= 0x80
}
