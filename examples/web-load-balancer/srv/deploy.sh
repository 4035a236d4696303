#!/bin/sh
# The handler of `serf run deploy VERSION`: restarts the web server while HAProxy sends it no requests.
set -e
read -r version
case $version in *[!0-9a-z.]* | "") echo "not a version: $version"; exit 1 ;; esac
serf maint -enable -reason "deploy $version"
sleep 2 # for HAProxy to follow
echo "$version" >version
serf plugin process restart web
serf maint -disable
echo "installed $version"
