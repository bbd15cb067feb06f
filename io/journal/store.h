// The blocking backend of a journal. JournalThread calls it on a dedicated thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/order/journal.h"

namespace starling::order {

class Store {
 public:
  struct Opened {
    bool open = false;
    std::vector<Journal::Record> records;  // see Journal::User::on_open()
    // If not open: the current writer and the error, each possibly empty.
    Journal::Holder holder;
    std::string error;
    std::string warning;  // for the log; usually empty
  };
  struct Appended {
    Journal::Result result{};
    std::string error;
  };

  virtual ~Store() = default;

  // These four are thread-safe. See Journal for the first three.
  virtual bool shared() const = 0;
  virtual std::size_t record_bytes_max() const = 0;
  virtual std::vector<std::string> previous_writers() const { return {}; }
  // While set, operations that wait for the network fail at once.
  virtual void set_interrupted(bool) {}

  // Makes one attempt to become the writer. Replaces a writer whose Holder::version is `replace`.
  virtual Opened open(std::optional<std::uint64_t> replace) = 0;
  // After Result::failed, call close().
  virtual Appended append(const Journal::Record& record, std::uint64_t needed) = 0;
  // See Journal::confirm(). The default suits a store that no other writer can take over.
  virtual Appended confirm() { return {.result = Journal::Result::durable}; }
  // Releases the journal to another writer until the next open(). Callable at any time.
  virtual void close() = 0;
  // Maintenance of an open store, about ten times a second. Blocks only if a lease is overdue.
  // Returns why the store is no longer the writer, or an empty string.
  virtual std::string maintain() { return {}; }
  virtual void set_reach(std::uint32_t) {}
  virtual void rekey(const Keyring&) {}
};

}  // namespace starling::order
