<?xml version="1.0" encoding="UTF-8"?>
<checkstyle version="9.3">
<file name="/work/main/test/examples/testdata/scheduler/src/main/java/bench/Application.java">
</file>
<file name="/work/main/test/examples/testdata/scheduler/src/main/java/bench/Latency.java">
</file>
</checkstyle>
