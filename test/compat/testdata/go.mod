// A nested module is left out of the main module's download, so users do not get these archives.
module github.com/outrider-dev/outrider/test/compat/testdata
