pluginManagement { repositories { mavenCentral() } }
rootProject.name = "websites-adopted"
