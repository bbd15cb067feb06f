// Locates and reads the files in which a node keeps its state.
//
// Every error names the file, and no function changes a file. The calls block on the disk; any
// thread.
#pragma once

#include <expected>
#include <optional>

#include "io/file.h"
#include "node/kv/kv_file_format.h"
#include "node/state/formats.h"
#include "node/state/recovery.h"

namespace starling::io {

// An empty path means that the node does not keep the file.
struct StatePaths {
  std::string snapshot = {}, keyring = {}, tags = {}, kv = {}, handlers = {};
};
// Places the files without a path in `directory`, unless that is empty.
StatePaths in_data_directory(const std::string& directory, StatePaths paths = {});
// Only the file's lock reaches other hosts of a network file system, and only the directory's
// survives the removal of that file.
struct DirectoryLock {
  File file = {}, directory = {};
};
// Creates the directory with mode 0700 if it is missing, and locks it while the result exists.
// Does nothing if `directory` is empty.
std::expected<DirectoryLock, std::string> lock_data_directory(const std::string& directory);

// Reads a JSON array of base64 keys; the first is the primary. The file must exist.
std::expected<Keyring, std::string> read_keyring_file(const std::string& path);
// Reads Serf's tags file. A missing file yields no tags.
std::expected<member::Tags, std::string> read_tags_file(const std::string& path);
// Runs node::recover() on a file. A missing file gives an empty result. Errors use Go's wording.
std::expected<node::Recovered, std::string> recover_file(const std::string& path,
                                                         const node::RecoveryOptions& options);

struct StateFiles {
  Keyring keyring;
  node::RuntimeTags tags;
  std::optional<kv::MapFile> kv;
};
// Reads those of the three files that exist.
std::expected<StateFiles, std::string> read_state_files(const StatePaths& paths);

}  // namespace starling::io
