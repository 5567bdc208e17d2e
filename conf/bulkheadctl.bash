# shellcheck shell=bash
# Bash completion for bulkheadctl. The commands and options are read from its help text.

# Prints the words that can follow WORD... in the synopses on standard input; FILE stands for a file name.
_bulkheadctl_next() { # WORD...
  local line i synopsis
  while IFS= read -r line; do
    [[ $line == '  '[a-z]* ]] || continue
    line=${line#  }
    line=${line%%  *}
    read -ra synopsis <<<"${line//[][|]/ }"
    for ((i = 1; i <= $#; i++)); do
      [[ ${synopsis[i - 1]-} == "${!i}" || ${synopsis[i - 1]-} == [A-Z]* ]] || continue 2
    done
    [[ ${synopsis[$#]-} != @(FILE|+([a-z-])) ]] || echo "${synopsis[$#]}"
    (($# == 0)) || grep -oE -- '--[a-z-]+' <<<"$line"
  done
}

_bulkheadctl() {
  local program=$1 current=$2 previous=$3 words=() i candidates
  COMPREPLY=()
  case $previous in
  --dir | --cacertdir) compopt -o dirnames 2>/dev/null; return ;;
  --socket | --from | --cacert | --cert | --key | --credentials) compopt -o default 2>/dev/null; return ;;
  esac
  for ((i = 1; i < COMP_CWORD; i++)); do
    case ${COMP_WORDS[i]} in
    --dir | --socket | --user | =) [[ ${COMP_WORDS[i + 1]-} == = ]] || ((i++)) ;;
    help) ;;
    -*) ((${#words[@]} == 0)) || break ;; # what follows may be its value
    *) words+=("${COMP_WORDS[i]}") ;;
    esac
  done
  candidates=$("$program" help | _bulkheadctl_next "${words[@]}")
  if [[ $current == -* ]]; then
    candidates+=$'\n'$("$program" help "${words[@]:0:1}" | grep -E '^ +-' | grep -oE -- '--[a-z-]+')
    candidates+=$'\n--dir\n--socket\n--help'
  elif [[ $candidates == *FILE* ]]; then
    compopt -o default 2>/dev/null
    return
  fi
  mapfile -t COMPREPLY < <(compgen -W "${candidates//FILE/}" -- "$current" | sort -u)
}

complete -F _bulkheadctl bulkheadctl
