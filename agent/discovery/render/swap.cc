#include "agent/discovery/render/swap.h"

#include <cerrno>
#include <cstdio>
#include <filesystem>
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

}  // namespace

std::expected<Swapped, std::string> swap_file(const FileSwap& file, const std::string& content) {
  const std::string path = io::resolve_symlinks(file.path);
  const std::string backup = io::hidden_beside(path, ".old"),
                    unloaded = io::hidden_beside(path, ".reload");
  const bool known = io::file_exists(path), interrupted = io::file_exists(backup);
  if (std::error_code ignored; known && !std::filesystem::is_regular_file(path, ignored))
    return std::unexpected(path + " is not a regular file");
  // After an interrupted call, the file has not passed its check.
  const auto old = interrupted ? io::read_text_file(backup) : known ? io::read_text_file(path) : "";
  if (!old) return std::unexpected(old.error());
  if (known && !interrupted && !file.reload_pending && !io::file_exists(unloaded) &&
      *old == content)
    return Swapped::unchanged;
  const auto kept = io::write_text_file(backup, *old);
  if (!kept && access(std::filesystem::absolute(path).parent_path().c_str(), W_OK) == 0)
    return std::unexpected(kept.error());
  const auto written = io::write_text_file(path, content, new_file_mode);
  const auto failure = written ? run_command(file.check, file.command_time_max) : written.error();
  if (failure) {
    if (!known) {
      unlink(path.c_str());
    } else if (const auto restored = io::write_text_file(path, *old, new_file_mode); !restored) {
      return std::unexpected(restored.error() + ", after " + *failure);
    }
    unlink(backup.c_str());
    const char* const result =
        interrupted ? " restored from before an interrupted run: " : " left unchanged: ";
    return std::unexpected(written ? "Check failed, " + path + result + *failure : *failure);
  }
  std::rename(backup.c_str(), unloaded.c_str());
  if (const auto error = run_command(file.reload, file.command_time_max)) {
    // A read-only directory cannot hold the marker, so only a difference repeats the reload.
    const bool restored = !kept && io::write_text_file(path, *old, new_file_mode);
    return std::unexpected(
        (restored ? "Reload failed, " + path + " restored: " : "Reload failed: ") + *error);
  }
  unlink(unloaded.c_str());
  return Swapped::yes;
}

}  // namespace starling::agent
