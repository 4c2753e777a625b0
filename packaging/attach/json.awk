# Flattens JSON into PATH=VALUE lines, such as servers/0/name=web. Exits with an error if the input is incomplete.
#
# Each record ends at a quotation mark, so the records lie inside and outside strings in turn.
BEGIN { RS = "\"" }

inString {
	text = text $0
	if (match($0, /\\+$/) && RLENGTH % 2) {
		text = text "\""
		next
	}
	scalar(unescaped(text))
	text = ""
	inString = 0
	next
}

{
	gsub(/[][{},:]/, " & ")
	gsub(/\r/, " ")
	count = split($0, words, " ")
	for (w = 1; w <= count; w++)
		token(words[w])
	inString = 1
}

END { exit failed || depth != 0 || !values }

function fail() {
	failed = 1
	exit
}

function token(word) {
	if (word == "{" || word == "[") {
		values++
		depth++
		named[depth] = list[depth] = word == "["
		key[depth] = list[depth] ? 0 : ""
	} else if (word == "}" || word == "]") {
		if (depth-- == 0)
			fail()
	} else if (word == ",") {
		if (list[depth])
			key[depth]++
		else
			named[depth] = 0
	} else if (word == ":") {
		named[depth] = 1
	} else if (word ~ /^[-+.0-9A-Za-z]+$/) {
		scalar(word)
	} else {
		fail()
	}
}

function scalar(word,    path, i) {
	if (!named[depth]) {
		key[depth] = word
		return
	}
	values++
	path = key[1]
	for (i = 2; i <= depth; i++)
		path = path "/" key[i]
	print path "=" word
}

function unescaped(word,    out, at) {
	gsub(/\\n/, " ", word)
	gsub(/\\u003d/, "=", word)
	gsub(/\\u0026/, "\\&", word)
	while (at = index(word, "\\")) {
		out = out substr(word, 1, at - 1) substr(word, at + 1, 1)
		word = substr(word, at + 2)
	}
	return out word
}
