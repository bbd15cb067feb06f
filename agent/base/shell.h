// Starts shell commands, and drains the output of detached processes.
//
// protocol/serf section 16.4. The command runs in its own process group,
// with default signal actions and only the three standard descriptors. Errors are errno values.
#pragma once

#include <sys/types.h>

#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "io/file.h"

namespace starling::agent {

struct ShellProcess {
  pid_t pid = -1;
  io::File output;       // standard output and error, combined; non-blocking
  io::File errors = {};  // takes standard error instead with ErrorOutput::separate; non-blocking
};

enum class ErrorOutput : bool { combined, separate };

inline constexpr const char* join_token_variable = "STARLING_JOIN_TOKEN";

// Returns this process's environment as NAME=VALUE entries, without the join token, because the
// output of commands is logged.
std::vector<std::string> own_environment();

inline std::vector<std::string> in_shell(const std::string& command) {
  return {"/bin/sh", "-c", command};
}

// `command` is a program, which is searched in PATH, and its arguments.
// `environment` is the complete environment as NAME=VALUE; the last duplicate wins. The command can
// read all of `input` even after this process has ended: from a pipe if it fits, or else from a
// file in memory.
std::expected<ShellProcess, int> start_process(const std::vector<std::string>& command,
                                               const std::vector<std::string>& environment,
                                               std::string_view input = {},
                                               ErrorOutput error_output = ErrorOutput::combined);

// Hands the read end of a pipe to a process that drains it until all writers have closed it, even
// after this process exits. Without a reader, SIGPIPE would kill the writers.
void drain_in_background(io::File output);

}  // namespace starling::agent
