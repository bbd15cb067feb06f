// JournalThread: a journal whose work is done by a thread of its own, so that a slow disk or
// network holds up nobody.
//
// Answers go through the owner's event loop. Owned by whoever owns the sequencer, and destroyed
// right after it; used by that thread.
#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "core/base/time.h"
#include "io/thread/thread.h"
#include "order/journals/store.h"

namespace starling::order {

class JournalThread final : public Journal {
 public:
  // Has the owner's thread do something soon, and then give the sequencer a turn. Called by any
  // thread.
  using ToApplication = std::function<void(std::function<void()>)>;

  // How long after an attempt to open the store comes the next.
  static constexpr Duration open_again = std::chrono::milliseconds(500);

  JournalThread(std::unique_ptr<Store> store, ToApplication to_application);
  // Returns when what is being done has ended. Nothing is answered after that.
  ~JournalThread() override;
  JournalThread(const JournalThread&) = delete;
  JournalThread& operator=(const JournalThread&) = delete;

  void open(User& user) override;
  void append(Batch batch) override;
  void close() override;

 private:
  // The owner's side; it dies with the journal, so late answers find nobody.
  struct Shared {
    User* user = nullptr;
  };
  void start_thread();
  void run();
  void try_to_open();
  void tell(std::function<void(User&)> what);

  std::unique_ptr<Store> store_;  // the thread's, but for interrupt()
  ToApplication to_application_;
  std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
  std::string said_writer_, said_why_;  // the thread's: what it has told last

  std::mutex mutex_;
  std::condition_variable changed_;
  bool wanted_ = false;  // guarded by mutex_, as are the following
  std::optional<Batch> batch_;
  bool closing_ = false;
  bool stopping_ = false;
  io::Thread thread_;  // last: it uses the rest
};

}  // namespace starling::order
