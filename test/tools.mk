# The tools that checks install.

.PHONY: chromium
chromium: node_modules
	@scripts/need "$${CHROMIUM:-chromium}:chromium" '/usr/share/fonts/*/inter:fonts-inter'

.PHONY: client-tools spring-tools python-tools node-tools
client-tools: spring-tools python-tools node-tools

spring-tools:
	@scripts/need-java

python-tools:
	@"$${PYTHON:-python3}" -c 'import sys; sys.exit(sys.version_info < (3, 15))' || \
		{ echo "The tests need Python 3.15 or later as $${PYTHON:-python3}." >&2; exit 1; }
	@"$${PYTHON:-python3}" -c 'import ensurepip' 2>/dev/null || scripts/need '/usr/lib/python3*/ensurepip:python3-venv'

node-tools:
	@node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)' && command -v npm >/dev/null || \
		{ echo "The tests need Node.js 26 or later, with npm." >&2; exit 1; }

.PHONY: example-tools
example-tools: servers node_modules jdk-and-python

.PHONY: jdk-and-python
jdk-and-python: spring-tools python-tools

.PHONY: node_modules
node_modules: node-tools
	@cd test && ../scripts/tools npm >/dev/null
