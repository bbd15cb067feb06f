// Replaces a program's configuration file, and restores the old one if validation fails.
//
// The new content is written next to the file and renamed over it atomically, with the same mode
// and owner; a mount point is overwritten. The old file is kept under a hidden name until the check
// has passed, so that the next call can recover from an interrupted one. Blocks while the commands
// run. The calling thread must block SIGPIPE.
#pragma once

#include <cstdint>
#include <expected>
#include <string>

#include "core/base/time.h"

namespace starling::agent {

struct FileSwap {
  std::string path;
  std::string check;   // command that fails if the file is invalid; empty: none
  std::string reload;  // command that makes the program load the file; empty: none
  Duration command_time_max = std::chrono::seconds(30);
  bool reload_pending = false;  // run the commands even if the content is unchanged
};
enum class Swapped : std::uint8_t {
  unchanged,  // the file already has this content; no command was run
  yes,
};
// Writes `content` to the file, then runs the check and reload commands. The error includes the end
// of the failed command's output. After a failed check, the old content is restored. After a failed
// reload, the next call reloads again; the new content stays unless the directory is read-only.
std::expected<Swapped, std::string> swap_file(const FileSwap& file, const std::string& content);

}  // namespace starling::agent
