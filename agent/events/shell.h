// Starts a command under the shell, and keeps reading what somebody says whom nobody waits for.
//
// protocol/serf section 16.4. The command runs as `/bin/sh -c COMMAND` in a process group of its
// own, with default signal actions and no descriptor of ours but the three standard ones. The
// calling thread must block SIGPIPE. Errors are the errno.
#pragma once

#include <sys/types.h>

#include <expected>
#include <string>
#include <vector>

#include "io/file.h"

namespace starling::agent {

struct ShellProcess {
  pid_t pid = -1;
  io::File input;   // what it reads; does not block
  io::File output;  // what it says, standard output and error together; does not block
};

// What this process was started with, as NAME=VALUE.
std::vector<std::string> own_environment();

// `environment`: NAME=VALUE, all of it; of a repeated name the last counts.
std::expected<ShellProcess, int> start_shell(const std::string& command,
                                             const std::vector<std::string>& environment);

// Gives the reading end of a pipe to a process that reads on until nobody writes any longer, also
// after we have ended: who writes into a pipe without a reader is killed by it.
void keep_reading(io::File output);

}  // namespace starling::agent
