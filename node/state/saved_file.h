// SavedFile: keeps a file equal to its latest content, through a slow, full or failing disk.
//
// One write runs at a time, and only the latest content waits. A failed write is repeated every
// second. Owned by Node; control thread only.
#pragma once

#include <deque>

#include "node/member/commands/timer.h"
#include "node/state/storage.h"

namespace starling::node {

class SavedFile {
 public:
  // A write that takes longer is reported as a fault, but continues.
  static constexpr Duration write_timeout = std::chrono::seconds(5);
  using Done = std::function<void(const Error&)>;

  // `storage` may be null. `what` is a static name for messages, such as "tags".
  SavedFile(member::Context& context, Storage* storage, StateFile file, const char* what)
      : context_(context), storage_(storage), file_(file), what_(what) {}

  bool enabled() const { return storage_ != nullptr && !storage_->path(file_).empty(); }
  // Calls `done`, if it is set, when this or a later content is on disk, or with
  // ErrorCode::not_saved. Without a file, calls it at once.
  void save(std::string content, Done done = {});
  // Calls `done` as save() does, for the latest content.
  void when_saved(Done done);
  // Renames the file before the next write, and logs `reason`.
  void set_aside(std::string reason);
  // Passes the latest content to the storage now, because the node is about to end.
  void flush();

  bool pending() const { return saved_ < latest_; }
  // Changes with each write that succeeds.
  std::uint64_t saved_version() const { return saved_; }
  // Returns true if the last write that succeeded had this content.
  bool has_saved(std::string_view content) const;
  bool writing() const { return writes_ > 0; }
  // Returns why the file is outdated, or "".
  const std::string& fault() const { return fault_; }
  std::uint64_t errors() const { return errors_; }

 private:
  void write();
  void on_timer();
  void fail(const std::string& why);
  void complete(std::uint64_t version, const Error& error);

  member::Context& context_;
  Storage* const storage_;
  const StateFile file_;
  const char* const what_;
  std::string content_, fault_;
  std::uint64_t latest_ = 0, submitted_ = 0, saved_ = 0;  // versions of the content
  std::uint64_t saved_hash_ = 0;
  std::size_t writes_ = 0;
  Instant write_started_{};
  std::uint64_t errors_ = 0;
  std::deque<std::pair<std::uint64_t, Done>> waiting_;
  member::Timer timer_{context_, [this] { on_timer(); }};
};

}  // namespace starling::node
