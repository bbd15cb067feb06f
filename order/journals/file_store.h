// FileStore: a journal in a directory of this machine.
//
// Segments of some megabytes (order/journals/segment.h), named by their first mark; a batch is
// durable when one fdatasync has returned. The oldest segments go when there are too many bytes, or
// when the disk is full. A batch whose writing was interrupted is cut off at the next start; any
// other damage is named, and a person must look at it. One process writes a directory at a time.
//
// A failed fdatasync ends the writer until the process starts anew: the kernel may have dropped
// what it could not write, and would report success the next time.
//
// Every call may block on the disk. One thread.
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
    std::string directory;  // made if it is not there
    std::string writer;     // this member's name, for others that want to write
    std::uint64_t bytes_max = 64u << 20;
    std::uint64_t segment_bytes = 4u << 20;
  };
  explicit FileStore(Options options) : options_(std::move(options)) {}

  // The last members that have opened the directory, the last one last.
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
  using Result = std::expected<void, std::string>;  // the error is a sentence

  std::string path(const std::string& name) const { return options_.directory + "/" + name; }
  // False: another process has the directory; `opened` then says who.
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
  std::string failure_;  // for good
};

}  // namespace starling::order
