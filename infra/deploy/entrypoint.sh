#!/bin/sh
# The entry point of the image. It runs `verdict`, and chooses the command if the container has none, or only options.

# Deployments of `verdict replica` may pass no command, and may have a secret for other commands. Each replica needs a
# name, from an option, a variable or a configuration file, so a container with any of these remains a replica.
default_command() {
  for option in "$@"; do
    case $option in
      --replica | --replica=* | --config | --config=*) echo replica && return ;;
    esac
  done
  if [ -z "$VERDICT_REPLICA$VERDICT_CONFIG" ] && [ -n "$VERDICT_SECRET$VERDICT_PEERS" ]; then
    echo server
  else
    echo replica
  fi
}

case ${1-} in
  -h | --help | -V | --version) ;;
  '' | -*) set -- "$(default_command "$@")" "$@" ;;
esac
exec verdict "$@"
