#include "agent/base/shell.h"
#include "io/storage/text_file.h"

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <set>
#include <string_view>
#include <utility>

namespace starling::agent {

namespace {

struct Pipe {
  io::File read_end, write_end;
};

// Both ends are above descriptor 2, so that dup2 in the child cannot overwrite one of them.
std::expected<Pipe, int> make_pipe() {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return std::unexpected(errno);
  Pipe pipe{io::File(ends[0]), io::File(ends[1])};
  for (io::File* end : {&pipe.read_end, &pipe.write_end}) {
    if (end->descriptor() > 2) continue;
    io::File higher(::fcntl(end->descriptor(), F_DUPFD_CLOEXEC, 3));
    if (!higher.open()) return std::unexpected(errno);
    *end = std::move(higher);
  }
  return pipe;
}

void set_nonblocking(const io::File& file) {
  ::fcntl(file.descriptor(), F_SETFL, ::fcntl(file.descriptor(), F_GETFL) | O_NONBLOCK);
}

// Keeps only the last entry of a duplicate name, because programs differ in which one they use.
std::vector<char*> environment_pointers(const std::vector<std::string>& environment) {
  std::vector<char*> pointers;
  std::set<std::string_view> names;
  for (auto entry = environment.rbegin(); entry != environment.rend(); ++entry) {
    const std::string_view text = *entry;
    if (names.insert(text.substr(0, text.find('='))).second) {
      pointers.push_back(const_cast<char*>(entry->c_str()));
    }
  }
  std::reverse(pointers.begin(), pointers.end());
  pointers.push_back(nullptr);
  return pointers;
}

// `standard` becomes the descriptors 0 to 2 of the shell. Returns 0 or an errno.
int spawn_process(std::vector<std::string> command, char* const* environment,
                  std::array<int, 3> standard, pid_t& pid) {
  posix_spawn_file_actions_t actions;
  posix_spawnattr_t attributes;
  if (const int error = ::posix_spawn_file_actions_init(&actions)) return error;
  if (const int error = ::posix_spawnattr_init(&attributes)) {
    ::posix_spawn_file_actions_destroy(&actions);
    return error;
  }
  ::posix_spawn_file_actions_adddup2(&actions, standard[0], 0);
  ::posix_spawn_file_actions_adddup2(&actions, standard[1], 1);
  ::posix_spawn_file_actions_adddup2(&actions, standard[2], 2);
  ::posix_spawn_file_actions_addclosefrom_np(&actions, 3);

  sigset_t none, all;
  ::sigemptyset(&none);
  ::sigfillset(&all);
  ::posix_spawnattr_setsigmask(&attributes, &none);
  ::posix_spawnattr_setsigdefault(&attributes, &all);
  ::posix_spawnattr_setpgroup(&attributes, 0);
  ::posix_spawnattr_setflags(
      &attributes,
      static_cast<short>(POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF));

  std::vector<char*> arguments;
  for (std::string& word : command) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  const int error =
      ::posix_spawnp(&pid, arguments[0], &actions, &attributes, arguments.data(), environment);
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&actions);
  return error;
}

std::expected<io::File, int> readable_copy(std::string_view text) {
  auto pipe = make_pipe();
  if (!pipe) return std::unexpected(pipe.error());
  set_nonblocking(pipe->write_end);
  if (io::write_whole(pipe->write_end.descriptor(), text)) return std::move(pipe->read_end);
  io::File file(::memfd_create("input", MFD_CLOEXEC));
  if (!file.open() || !io::write_whole(file.descriptor(), text) ||
      ::lseek(file.descriptor(), 0, SEEK_SET) != 0)
    return std::unexpected(errno);
  return file;
}

}  // namespace

std::vector<std::string> own_environment() {
  std::vector<std::string> environment;
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    if (text.substr(0, text.find('=')) != join_token_variable) environment.emplace_back(text);
  }
  return environment;
}

std::expected<ShellProcess, int> start_process(const std::vector<std::string>& command,
                                               const std::vector<std::string>& environment,
                                               std::string_view input, ErrorOutput error_output) {
  const auto input_file = readable_copy(input);
  if (!input_file) return std::unexpected(input_file.error());
  auto output = make_pipe();
  if (!output) return std::unexpected(output.error());
  ShellProcess process{.output = std::move(output->read_end)};
  set_nonblocking(process.output);
  io::File errors_write_end;
  if (error_output == ErrorOutput::separate) {
    auto errors = make_pipe();
    if (!errors) return std::unexpected(errors.error());
    process.errors = std::move(errors->read_end);
    errors_write_end = std::move(errors->write_end);
    set_nonblocking(process.errors);
  }
  const std::array standard{
      input_file->descriptor(), output->write_end.descriptor(),
      (errors_write_end.open() ? errors_write_end : output->write_end).descriptor()};
  const std::vector<char*> pointers = environment_pointers(environment);
  if (const int error = spawn_process(command, pointers.data(), standard, process.pid)) {
    return std::unexpected(error);
  }
  return process;
}

void drain_in_background(io::File output) {
  // The reader shares the pipe's flags and needs blocking reads.
  ::fcntl(output.descriptor(), F_SETFL, ::fcntl(output.descriptor(), F_GETFL) & ~O_NONBLOCK);
  const io::File dev_null(::open("/dev/null", O_WRONLY | O_CLOEXEC));
  if (!dev_null.open()) return;
  pid_t pid = -1;
  // The shell starts `cat` in the background and exits, so this process need not reap `cat`. `&`
  // redirects standard input to /dev/null, so the pipe is passed as descriptor 3.
  const std::string command = "exec 3<&0; trap '' HUP INT TERM; cat <&3 3<&- &";
  const std::array standard{output.descriptor(), dev_null.descriptor(), dev_null.descriptor()};
  if (spawn_process(in_shell(command), environ, standard, pid) != 0) return;
  while (::waitpid(pid, nullptr, 0) < 0 && errno == EINTR) {
  }
}

}  // namespace starling::agent
