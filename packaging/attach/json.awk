# Flattens JSON into PATH=VALUE lines, such as servers/0/name=web. Exits with an error if the input is incomplete.
{ text = text $0 "\n" }

END {
	depth = 0
	while (1) {
		sub(/^[ \t\r\n]+/, "", text)
		if (text == "")
			exit depth != 0 || !values
		c = substr(text, 1, 1)
		if (c == "{" || c == "[") {
			values++
			depth++
			list[depth] = c == "["
			key[depth] = list[depth] ? 0 : ""
			named[depth] = list[depth]
			text = substr(text, 2)
		} else if (c == "}" || c == "]") {
			if (depth-- == 0)
				exit 1
			text = substr(text, 2)
		} else if (c == ",") {
			if (list[depth])
				key[depth]++
			else
				named[depth] = 0
			text = substr(text, 2)
		} else if (c == ":") {
			named[depth] = 1
			text = substr(text, 2)
		} else {
			if (!match(text, /^"([^"\\]|\\.)*"/) && !match(text, /^[-+.0-9A-Za-z]+/))
				exit 1
			word = substr(text, 1, RLENGTH)
			text = substr(text, RLENGTH + 1)
			if (c == "\"") {
				word = substr(word, 2, length(word) - 2)
				gsub(/\\n/, " ", word)
				gsub(/\\u003d/, "=", word)
				gsub(/\\u0026/, "\\&", word)
				word = unescaped(word)
			}
			if (!named[depth]) {
				key[depth] = word
				continue
			}
			values++
			path = key[1]
			for (i = 2; i <= depth; i++)
				path = path "/" key[i]
			print path "=" word
		}
	}
}

function unescaped(word,    out, at) {
	while (at = index(word, "\\")) {
		out = out substr(word, 1, at - 1) substr(word, at + 1, 1)
		word = substr(word, at + 2)
	}
	return out word
}
