// The interface to a sequencer's durable log: a sequence of batches with one writer at a time.
//
// Batches are opaque bytes (order/archive.h has the format). A sequencer acknowledges an event only
// once it is durable, so no fencing is needed beyond the journal's own: of two sequencers that both
// consider themselves the writer, only one can append.
//
// Calls and callbacks run on the application's thread, which polls the sequencer after each
// callback.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "wire/stamp.h"

namespace starling::order {

// The largest batch that a sequencer produces.
inline constexpr std::size_t batch_bytes_max = 512u << 10;

class Journal {
 public:
  // Shared, so that a batch is stored in memory only once.
  using Content = std::shared_ptr<const std::vector<std::byte>>;

  struct Batch {
    Hlc first{}, last{};  // event ids, increasing from batch to batch
    // Batches from this id on must be retained. Older ones may be deleted to free space.
    Hlc needed{};
    Content content;  // not empty
  };
  enum class Result : std::uint8_t {
    durable,
    full,        // out of space: nothing was written; may be retried
    not_writer,  // another writer took over; open() shows whether the batch was written
    failed,      // any other error; the batch may or may not have been written
  };

  // Callbacks to the writer.
  class User {
   public:
    virtual ~User() = default;
    // The caller is now the only writer. `kept` has the retained batches in order, always including
    // the last.
    virtual void on_open(std::vector<Content> kept) = 0;
    // The journal is not open yet: `writer` holds it, or `why` describes an error. Both may be
    // empty. May be called repeatedly.
    virtual void on_waiting(std::string_view writer, std::string_view why) = 0;
    virtual void on_appended(Result result, std::string_view why) = 0;
  };

  virtual ~Journal() = default;
  // Becomes the writer, now or when the current one is gone.
  virtual void open(User& user) = 0;
  // One append at a time, and only while open. After not_writer or failed, call open() again.
  virtual void append(Batch batch) = 0;
  // Releases the journal to another writer. Call only while open and not appending.
  virtual void close() = 0;
};

}  // namespace starling::order
