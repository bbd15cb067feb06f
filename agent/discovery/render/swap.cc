#include "agent/discovery/render/swap.h"

#include <cerrno>
#include <cstdio>
#include <optional>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/base/event_loop.h"
#include "agent/base/member_names.h"
#include "agent/base/script.h"
#include "agent/base/shell.h"
#include "io/file.h"
#include "io/storage/text_file.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr mode_t new_file_mode = 0644;  // other users must be able to read it

std::optional<std::string> run_command(const std::string& command, Duration time_max) {
  if (command.empty()) return std::nullopt;
  EventLoop loop;
  ScriptLimits limits;
  limits.time_limit = time_max;
  ScriptRunner runner(loop, limits);
  ScriptResult result;
  runner.run({.command = command, .environment = own_environment(), .input = {}},
             {.on_slow = {}, .on_start = {}, .on_end = [&](ScriptResult ended) {
                result = std::move(ended);
                loop.stop();
              }});
  loop.run();
  if (result.succeeded()) return std::nullopt;
  return "'" + command + "': " + to_text(result) + "\n" + printable_text(result.output);
}

std::string failed(const char* call, const std::string& path) {
  return io::file_failure(call, path, errno).error();
}

// Returns the path of a hidden file in the same directory: ".NAME" plus `ending`. A visible file
// would be loaded by a directive such as nginx's "include sites-enabled/*", and could overwrite a
// user's own backup, such as NAME.old.
std::string beside(const std::string& path, std::string_view ending) {
  const std::size_t name = path.rfind('/') + 1;
  return path.substr(0, name) + "." + path.substr(name) + std::string(ending);
}

// Writes and syncs a new file with the mode and owner of `like`, or defaults if that is nullptr.
std::optional<std::string> write_new(const std::string& path, const std::string& content,
                                     const struct stat* like) {
  unlink(path.c_str());  // left over from an interrupted call
  io::File file(open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!file.open()) return failed("open", path);
  const int descriptor = file.descriptor();
  // Ignore failure: without permission to change the owner, this process's user owns the file.
  if (like != nullptr) static_cast<void>(!fchown(descriptor, like->st_uid, like->st_gid));
  if (io::write_whole(descriptor, content) &&
      fchmod(descriptor, like != nullptr ? like->st_mode & 07777 : new_file_mode) == 0 &&
      fsync(descriptor) == 0) {
    return std::nullopt;
  }
  const std::string failure = failed("write", path);
  unlink(path.c_str());
  return failure;
}

// Backs up the file as a hard link, or as a copy if linking fails.
std::optional<std::string> keep(const std::string& path, const std::string& old,
                                const struct stat& now) {
  if (link(path.c_str(), old.c_str()) == 0) return std::nullopt;
  const auto content = io::read_text_file(path);
  if (!content) return content.error();
  const std::string copy = beside(path, ".copy");
  if (const auto failure = write_new(copy, *content, &now)) return failure;
  if (std::rename(copy.c_str(), old.c_str()) != 0) return failed("rename", copy);
  return std::nullopt;
}

}  // namespace

std::expected<Swapped, std::string> swap_file(const FileSwap& file, const std::string& content) {
  const std::string path = io::resolve_symlinks(file.path);
  const std::string fresh = beside(path, ".new"), old = beside(path, ".old");
  // Restore the backup left by an interrupted call. If it is still a hard link to `path`, rename()
  // does nothing, so also unlink it.
  if (io::file_exists(old)) {
    if (std::rename(old.c_str(), path.c_str()) != 0) return std::unexpected(failed("rename", old));
    unlink(old.c_str());
  }
  struct stat now {};
  const bool known = stat(path.c_str(), &now) == 0;
  if (known && !S_ISREG(now.st_mode)) return std::unexpected(path + " is not a regular file");
  if (known && io::read_text_file(path) == content) return Swapped::unchanged;
  if (const auto failure = write_new(fresh, content, known ? &now : nullptr)) {
    return std::unexpected(*failure);
  }
  if (const auto failure = known ? keep(path, old, now) : write_new(old, "", nullptr)) {
    unlink(fresh.c_str());
    return std::unexpected(*failure);
  }
  if (std::rename(fresh.c_str(), path.c_str()) != 0) {
    const std::string failure = failed("rename", fresh);
    for (const std::string& each : {fresh, old}) unlink(each.c_str());
    return std::unexpected(failure);
  }
  if (const auto failure = run_command(file.check, file.command_time_max)) {
    const int put_back = std::rename(old.c_str(), path.c_str());
    if (!known) unlink(path.c_str());
    if (put_back != 0) return std::unexpected(failed("restore", path) + ", after " + *failure);
    return std::unexpected("Check failed, " + path + " left unchanged: " + *failure);
  }
  if (const auto failure = run_command(file.reload, file.command_time_max)) {
    return std::unexpected("Reload failed: " + *failure);
  }
  unlink(old.c_str());
  return Swapped::yes;
}

}  // namespace starling::agent
