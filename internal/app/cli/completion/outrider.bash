# Completion of outrider in bash.
_outrider() {
	local words candidate line=${COMP_LINE:0:COMP_POINT}
	# COMP_WORDS would split URLs and --flag=value at : and =.
	read -ra words <<<"$line"
	[[ $line != *' ' ]] || words+=('')
	COMPREPLY=()
	while read -r candidate _; do
		COMPREPLY+=("${candidate#*=}")
	done < <("$1" __complete -- "${words[@]:1}" 2>/dev/null)
}
complete -o default -F _outrider outrider
