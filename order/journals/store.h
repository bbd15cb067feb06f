// The blocking backend of a journal. JournalThread calls it on a dedicated thread.
#pragma once

#include <string>
#include <vector>

#include "order/journal.h"

namespace starling::order {

class Store {
 public:
  struct Opened {
    bool open = false;
    std::vector<Journal::Content> kept;  // in order
    // If not open: the current writer and the error, each possibly empty.
    std::string writer;
    std::string why;
  };
  struct Appended {
    Journal::Result result{};
    std::string why;
  };

  virtual ~Store() = default;
  // Tries to become the writer. Called again periodically until it succeeds.
  virtual Opened open() = 0;
  virtual Appended append(const Journal::Batch& batch) = 0;
  // Releases the journal to another writer until the next open().
  virtual void close() {}
  // Maintenance, called about once a second whether open or not.
  virtual void keep() {}
  // Asks the current operation to end soon. Called from another thread.
  virtual void interrupt() {}
};

}  // namespace starling::order
