// A Journal that runs a blocking Store on its own thread, so that a slow disk or network does not
// block the application.
//
// Results are delivered through the application's event loop. Use it from the sequencer's thread,
// and destroy it right after the sequencer.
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
  // Posts a function to the application's thread, which then polls the sequencer. Called from any
  // thread.
  using ToApplication = std::function<void(std::function<void()>)>;

  // The interval between attempts to open the store.
  static constexpr Duration open_again = std::chrono::milliseconds(500);

  JournalThread(std::unique_ptr<Store> store, ToApplication to_application);
  // Waits for the current operation. No callbacks run afterwards.
  ~JournalThread() override;
  JournalThread(const JournalThread&) = delete;
  JournalThread& operator=(const JournalThread&) = delete;

  void open(User& user) override;
  void append(Batch batch) override;
  void close() override;

 private:
  // Application-side state. It is destroyed with the journal, so late results are dropped.
  struct Shared {
    User* user = nullptr;
  };
  void start_thread();
  void run();
  void try_to_open();
  void post_to_user(std::function<void(User&)> what);

  std::unique_ptr<Store> store_;  // journal thread only, except interrupt()
  ToApplication to_application_;
  std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
  std::string reported_writer_, reported_why_;  // journal thread only: last reported status

  std::mutex mutex_;
  std::condition_variable changed_;
  bool open_requested_ = false;  // open is requested; mutex_ guards this and the next three
  std::optional<Batch> batch_;
  bool closing_ = false;
  bool stopping_ = false;
  io::Thread thread_;  // declared last: it uses the other members
};

}  // namespace starling::order
