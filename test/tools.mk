# The tools that checks install.

.PHONY: chromium
chromium: node_modules
	@scripts/need "$${CHROMIUM:-chromium}:chromium" '/usr/share/fonts/*/inter:fonts-inter'

.PHONY: client-tools spring-tools python-tools node-tools
client-tools: spring-tools python-tools node-tools

spring-tools:
	@scripts/need-java

python-tools:
	@python3 -c 'import ensurepip' 2>/dev/null || scripts/need '/usr/lib/python3*/ensurepip:python3-venv'

node-tools:
	@scripts/need npm:npm

.PHONY: example-tools
example-tools: servers node_modules jdk-and-python

.PHONY: jdk-and-python
jdk-and-python: spring-tools python-tools

.PHONY: node_modules
node_modules:
	@scripts/need npm:npm
	@scripts/tools npm >/dev/null
