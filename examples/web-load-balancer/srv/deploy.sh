#!/bin/sh
# The handler of `serf run deploy VERSION`: installs the version, and restarts the web server.
set -e
read -r version
case $version in *[!0-9a-z.]* | "") echo "not a version: $version"; exit 1 ;; esac
echo "$version" >version
serf plugin process restart web
echo "installed $version"
