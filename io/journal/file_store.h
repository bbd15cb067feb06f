// A journal in a local directory.
//
// It consists of segments of a few megabytes (io/journal/segment.h), named by their first
// record's number. A record is durable after one write and one fdatasync. A segment is deleted when
// none of its records is needed. A torn final record is truncated with a warning; other damage is
// an error and needs an operator. One process writes a directory at a time.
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
#include "io/journal/store.h"

namespace starling::order {

class FileStore final : public Store {
 public:
  struct Options {
    std::string directory;  // created if missing
    std::string writer;     // this member's name, shown to other would-be writers
    std::uint64_t segment_bytes = 4u << 20;
    // The sequencer's topic list. Ids depend on it, so a directory opens only with its first one.
    std::string topics = "all";
  };
  explicit FileStore(Options options) : options_(std::move(options)) {}

  bool shared() const override { return false; }
  std::size_t record_bytes_max() const override { return 9u << 20; }
  std::vector<std::string> previous_writers() const override;
  Opened open(std::optional<std::uint64_t> replace) override;
  Appended append(const Journal::Record& record, std::uint64_t needed) override;
  void close() override;

 private:
  struct Segment {
    std::string name;
    std::uint64_t last = 0;   // record number
    std::uint64_t bytes = 0;  // of records
  };
  using Result = std::expected<void, std::string>;  // the error is user-facing

  std::string path(const std::string& name) const { return options_.directory + "/" + name; }
  // Returns false if another process holds the lock; `opened` then names it.
  std::expected<bool, std::string> lock(Opened& opened);
  Result check_topics() const;
  Result read_all(Opened& opened);
  Result read_segment(const std::string& name, bool is_last, Opened& opened);
  // These return an errno, or 0.
  int begin_segment(std::uint64_t first);
  int write_record(const Journal::Record& record);
  int try_to_write(const Journal::Record& record);
  Appended fail(std::string why);

  Options options_;
  io::File lock_, directory_;
  io::File file_;  // the last segment
  std::deque<Segment> segments_;
  std::uint64_t file_bytes_ = 0;  // the size of file_, including the zeros after its records
  std::string failure_;  // if not empty, the error that has disabled the store until restart
};

}  // namespace starling::order
