// Journal: where a sequencer keeps what it has marked. A durable sequence of batches with one
// writer at a time.
//
// A port. What a batch says is the sequencer's business (order/archive.h); a journal keeps its
// bytes. Nothing leaves the sequencer before its journal has it, so the journal alone decides who
// may give marks: two sequencers that both believe to be the writer do no harm, since only one can
// append.
//
// The owner's thread calls it, and is where the answers come. After each answer the owner lets the
// sequencer have a turn.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "wire/stamp.h"

namespace starling::order {

// A sequencer makes none that are larger.
inline constexpr std::size_t batch_bytes_max = 512u << 10;

class Journal {
 public:
  // Shared, so that a batch lies in memory once.
  using Content = std::shared_ptr<const std::vector<std::byte>>;

  struct Batch {
    Hlc first{}, last{};  // of its events; marks grow from batch to batch
    // Batches with marks from here on must be kept. Older ones may go when their room is needed.
    Hlc needed{};
    Content content;  // not empty
  };
  enum class Result : std::uint8_t {
    durable,
    full,        // no room: nothing was written, and it may be tried again
    not_writer,  // somebody else is. The batch is in the journal or not: open() tells
    failed,      // the same, for another reason
  };

  // Who writes it.
  class User {
   public:
    virtual ~User() = default;
    // There is no other writer now. `kept`: the batches in their order, the last one for certain.
    virtual void on_open(std::vector<Content> kept) = 0;
    // Not yet: another member is the writer, or something is wrong, which `why` says. Both may be
    // empty. Can come several times.
    virtual void on_waiting(std::string_view writer, std::string_view why) = 0;
    virtual void on_appended(Result result, std::string_view why) = 0;
  };

  virtual ~Journal() = default;
  // Becomes the writer, now or when the present one is gone.
  virtual void open(User& user) = 0;
  // One at a time, and only while open: after not_writer and failed it is to be opened again.
  virtual void append(Batch batch) = 0;
  // Lets another one write, until it is opened again. While it is open, and nothing is appended.
  virtual void close() = 0;
};

}  // namespace starling::order
