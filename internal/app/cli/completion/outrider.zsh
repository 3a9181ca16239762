#compdef outrider
_outrider() {
	local -a candidates
	candidates=(${(f)"$($words[1] __complete -- "${(@)words[2,CURRENT]}" 2>/dev/null)"})
	if (($#candidates)); then
		candidates=("${(@)candidates/$'\t'/:}")
		_describe outrider candidates
	else
		compset -P '--*='
		_files
	fi
}
if [[ $funcstack[1] == _outrider ]]; then
	_outrider "$@"
else
	compdef _outrider outrider
fi
