// Storage: the interface through which a node writes the files that survive its restart.
//
// No call waits for the disk. io::FileStorage implements it. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

namespace starling::node {

enum class StateFile : std::uint8_t { snapshot, keyring, tags, kv, handlers };
inline constexpr std::size_t state_file_count = 5;

enum class FileOp : std::uint8_t {
  // For all files but the snapshot.
  replace,    // durably and atomically
  set_aside,  // appends set_aside_suffix to the file's name
  // For the snapshot. A failed append leaves nothing. During a compaction, appends go to both
  // files.
  append,
  append_and_sync,
  begin_compaction,
  append_compacted,
  finish_compaction,  // appends the last part, and replaces the old file
  abandon_compaction,
};
inline constexpr const char* set_aside_suffix = ".unused";

class Storage {
 public:
  // `error` names the file, and is empty after success.
  using Done = std::function<void(const std::string& error)>;

  virtual ~Storage() = default;
  // Returns the name of the file for messages, or "" if the node does not keep it.
  virtual const std::string& path(StateFile file) const = 0;
  // Queues an operation on a file that the node keeps. The operations on one file run in order, and
  // the caller bounds them. `done` is called later, but not after the node is destroyed.
  virtual void submit(StateFile file, FileOp op, std::string bytes, Done done) = 0;
};

}  // namespace starling::node
