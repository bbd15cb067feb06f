// The interface to a sequencer's durable log: numbered, opaque records with one writer at a time.
//
// A sequencer acknowledges an event only once it is durable. Of two sequencers that both consider
// themselves the writer of one journal, only one can append, so members need no other fencing.
//
// Calls and callbacks run on the application's thread. A callback never runs during a call.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "wire/keyring.h"

namespace starling::order {

class Journal {
 public:
  // Shared, so that a record is stored in memory only once.
  using Content = std::shared_ptr<const std::vector<std::byte>>;

  struct Record {
    std::uint64_t number = 0;  // consecutive, from 1
    Content content;           // not empty; at most record_bytes_max()
  };
  // The writer of a journal, as another sequencer sees it.
  struct Holder {
    std::string name;           // the member; empty if there is no writer or it is unknown
    std::uint32_t reach = 0;    // its last set_reach()
    std::uint64_t version = 0;  // changes whenever the writer or its reach changes
  };
  enum class Result : std::uint8_t {
    durable,
    full,    // out of space: nothing was written, and the journal is still open
    failed,  // the journal is closed; the next open() shows whether the record was written
  };

  // Callbacks to the sequencer. They may call the journal.
  class User {
   public:
    virtual ~User() = default;
    // The caller is now the only writer, and no append of an earlier writer can still succeed.
    // `records` are consecutive, end with the last durable one, and begin at or before `needed` of
    // the last durable append.
    virtual void on_open(std::vector<Record> records) = 0;
    // The journal is not open yet: `holder` writes it, or `error` says why it cannot be opened.
    // Called whenever either changes, and after each take_over() that has failed.
    virtual void on_waiting(const Holder& holder, std::string_view error) = 0;
    virtual void on_appended(Result result, std::string_view error) = 0;
    // The journal has closed between appends: another sequencer writes it, or it is unreachable.
    virtual void on_lost(std::string_view why) = 0;
  };

  virtual ~Journal() = default;

  // True if sequencers on different machines use this one journal and can replace each other.
  virtual bool shared() const = 0;
  // The largest record, in bytes. At least 1 MiB + 256 KiB.
  virtual std::size_t record_bytes_max() const = 0;
  // The members that have opened a journal that is not shared, oldest first.
  virtual std::vector<std::string> previous_writers() const = 0;

  // Becomes the writer, now or when the current writer's lease ends. Call only while closed. `user`
  // must stay valid until close() or the journal's destruction.
  virtual void open(User& user) = 0;
  // Replaces the writer of a shared journal without waiting for its lease, unless its version is no
  // longer that of `holder`. Call only between open() and on_open().
  virtual void take_over(const Holder& holder) = 0;
  // Sets the number of live members that this sequencer sees. A shared journal shows the writer's
  // number to the other sequencers. Callable at any time.
  virtual void set_reach(std::uint32_t members) = 0;
  // Appends the next record. Once it is durable, records below `needed` may be deleted. One append
  // at a time, and only while open.
  virtual void append(Record record, std::uint64_t needed) = 0;
  // Like append(), but writes nothing. Result::durable then means that no other sequencer had
  // opened the journal before this call.
  virtual void confirm() = 0;
  // Releases the journal to another writer, or stops waiting for it. Callable at any time. No
  // callback for an earlier call follows; a pending append may or may not become durable.
  virtual void close() = 0;
  // Passes a changed gossip keyring to a journal that encrypts its records. Callable at any time.
  virtual void rekey(const Keyring& keyring) = 0;
};

}  // namespace starling::order
