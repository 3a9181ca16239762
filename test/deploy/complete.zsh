# zsh complete.zsh TYPED WANTED presses Tab in an interactive shell, and waits for WANTED.
zmodload zsh/zpty
zpty shell TERM=vt100 zsh -f -i
zpty -w shell 'autoload compinit; compinit -D -u; echo ready$?'
zpty -r -m shell screen '*ready[0-9]*'
zpty -w -n shell "$1"$'\t'
zpty -r -m shell screen "*$2*"
