// A journal in a local directory.
//
// It consists of segments of a few megabytes (order/journals/segment.h), named by their first id. A
// batch is durable after one fdatasync. The oldest segments are deleted at the size limit or when
// the disk is full. A torn final batch is truncated at startup; other damage is reported and needs
// an operator. One process writes a directory at a time.
//
// A failed fdatasync disables the writer until the process restarts, because the kernel may have
// dropped the dirty pages and would report success next time.
//
// Every call may block. Single-threaded.
#pragma once

#include <deque>
#include <expected>
#include <string>
#include <vector>

#include "io/file.h"
#include "order/journals/store.h"

namespace starling::order {

class FileStore final : public Store {
 public:
  struct Options {
    std::string directory;  // created if missing
    std::string writer;     // this member's name, shown to other would-be writers
    std::uint64_t bytes_max = 64u << 20;
    std::uint64_t segment_bytes = 4u << 20;
  };
  explicit FileStore(Options options) : options_(std::move(options)) {}

  // The members that most recently opened the directory, oldest first.
  static std::vector<std::string> writers(const std::string& directory);

  Opened open() override;
  Appended append(const Journal::Batch& batch) override;
  void close() override;

 private:
  struct Segment {
    std::string name;
    Hlc last{};
    std::uint64_t bytes = 0;
  };
  using Result = std::expected<void, std::string>;  // the error is user-facing

  std::string path(const std::string& name) const { return options_.directory + "/" + name; }
  // Returns false if another process holds the lock; `opened` then names it.
  std::expected<bool, std::string> lock(Opened& opened);
  Result read_all(std::vector<Journal::Content>& kept);
  // These return an errno, or 0.
  int begin_segment(Hlc first);
  int write_batch(const Journal::Batch& batch);
  int try_to_write(const Journal::Batch& batch);
  bool drop_oldest(Hlc needed);
  Appended fail(std::string why);

  Options options_;
  io::File lock_, directory_;
  io::File file_;  // the last segment
  std::deque<Segment> segments_;
  std::uint64_t bytes_ = 0;
  std::string failure_;  // if not empty, the error that has disabled the store until restart
};

}  // namespace starling::order
