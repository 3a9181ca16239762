# Completion of outrider in fish.
function __outrider_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    $words[1] __complete -- $words[2..-1] "$current" 2>/dev/null | string match '*'
    or __fish_complete_path (string replace -r -- '^--[^=]*=' '' "$current")
end
complete -c outrider -f -a '(__outrider_complete)'
