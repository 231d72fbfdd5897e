#!/usr/bin/env bash
# The C++ compiler for pip's build of QuickFIX. Most of its fifty files take seconds for the same
# headers, so the first one is compiled with all the others, and those as empty files.
set -euo pipefail

arguments=()
for argument in "$@"; do
    case $argument in
        C++/QuickfixPython.cpp) arguments+=("$argument") ;;
        C++/Acceptor.cpp)
            for file in C++/*.cpp; do
                [[ $file == C++/QuickfixPython.cpp ]] || arguments+=(-include "$file")
            done
            ;&
        C++/*.cpp) arguments+=(-x c++ /dev/null) ;;
        *) arguments+=("$argument") ;;
    esac
done
exec g++ "${arguments[@]}"
