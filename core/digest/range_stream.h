// RangeStream: fetches the rows of many buckets from the peer and sends the local rows it lacks.
//
// The initiator requests a window of ranges, page by page, so the peer sends nothing unsolicited.
// Missing pages are requested again. A range with equal sums costs one small message each way, so
// an interrupted stream resumes cheaply. Owned by an Exchange.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "core/digest/range_window.h"
#include "core/digest/record_sender.h"

namespace starling {

class RangeStream {
 public:
  explicit RangeStream(Arena& arena) : window_(arena) {}
  static std::size_t footprint() { return RangeWindow::footprint(); }

  // Selects the buckets to fetch: clear() selects none, and select() adds a group of 4096 >>
  // fold_log2 buckets.
  void clear();
  void select(std::uint32_t fold_log2, std::uint32_t group);

  struct RetryPolicy {
    Duration response_timeout{};
    std::uint32_t attempts_max = 0;
  };
  // Sends the first requests. `rows` is the size of the larger table.
  void begin(Instant now, const RetryPolicy& policy, std::uint32_t rows, const SyncHeader& header,
             SyncOutbox& out);
  void on_page(Instant now, const SyncRecords& message, const SyncHeader& header, SyncOutbox& out);
  // Retries overdue requests. Returns false if a range has timed out attempts_max times.
  bool on_time(Instant now, const SyncHeader& header, SyncOutbox& out);

  bool done() const { return window_.empty() && next_bucket_ == bucket_count; }
  std::optional<Instant> next_due() const;
  // Number of sequential round trips.
  std::uint32_t waves() const { return waves_; }
  std::uint32_t ranges() const { return ranges_; }
  std::uint32_t retries() const { return retries_; }

 private:
  bool is_selected(std::uint32_t bucket) const {
    return (selected_[bucket / 8] >> bucket % 8 & 1) != 0;
  }
  void fill(Instant now, std::uint32_t wave, const SyncHeader& header, SyncOutbox& out);
  void request_page(const RangeSlot& slot, std::uint32_t page, const SyncHeader& header,
                    SyncOutbox& out);
  // Requests the pages that have not been requested yet.
  void request_remaining_pages(RangeSlot& slot, const SyncHeader& header, SyncOutbox& out);
  // Closes a range that has too many pages, so that fill() requests it again in parts.
  void split(RangeSlot& slot);
  void finish(RangeSlot& slot, const SyncHeader& header, SyncOutbox& out);

  RangeWindow window_;
  std::array<std::uint8_t, bucket_count / 8> selected_{};  // buckets that are still to be requested
  RetryPolicy policy_;
  std::uint32_t next_bucket_ = 0;
  std::uint32_t range_buckets_ = 1;
  std::uint32_t waves_ = 0;
  std::uint32_t ranges_ = 0;
  std::uint32_t retries_ = 0;
};

}  // namespace starling
