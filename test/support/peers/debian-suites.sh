# use_suites SUITE...: makes apt read these suites of Debian, with its lists in ./apt. The system's lists stay as they are.
use_suites() {
  mkdir -p apt/lists/partial apt/cache/archives/partial
  touch apt/status apt/preferences
  keys=/usr/share/keyrings/debian-archive-keyring.gpg
  for suite in "$@"; do
    echo "deb [signed-by=$keys] http://deb.debian.org/debian $suite main"
  done >apt/sources.list
  cat >apt/apt.conf <<END
Dir::Etc::sourcelist "$PWD/apt/sources.list";
Dir::Etc::sourceparts "-";
Dir::Etc::preferences "$PWD/apt/preferences";
Dir::Etc::preferencesparts "-";
Dir::State::lists "$PWD/apt/lists";
Dir::State::status "$PWD/apt/status";
Dir::Cache "$PWD/apt/cache";
Acquire::Languages "none";
Acquire::Retries "0";
APT::Sandbox::User "";
APT::Update::Error-Mode "any";
END
  export APT_CONFIG="$PWD/apt/apt.conf"
  apt-get update -q
}
