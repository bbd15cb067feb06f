// A Journal that runs a blocking Store on its own thread, so that a slow disk or network does not
// block the application. Results are delivered through the application's event loop.
#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "core/base/time.h"
#include "io/journal/store.h"
#include "io/thread/thread.h"

namespace starling::order {

class JournalThread final : public Journal {
 public:
  struct Application {
    // Runs a function on the application's thread. Called from any thread.
    std::function<void(std::function<void()>)> post;
    // These run on the application's thread, and not after the journal's destruction.
    std::function<void()> after_callback = [] {};  // follows each callback to the User
    std::function<void(std::string_view)> warn = [](std::string_view) {};
  };

  JournalThread(std::unique_ptr<Store> store, Application application);
  // Closes the store and waits for the thread. No callbacks run afterwards.
  ~JournalThread() override;
  JournalThread(const JournalThread&) = delete;
  JournalThread& operator=(const JournalThread&) = delete;

  bool shared() const override { return store_->shared(); }
  std::size_t record_bytes_max() const override { return store_->record_bytes_max(); }
  std::vector<std::string> previous_writers() const override { return store_->previous_writers(); }
  void open(User& user) override;
  void take_over(const Holder& holder) override;
  void set_reach(std::uint32_t members) override;
  void append(Record record, std::uint64_t needed) override;
  void confirm() override;
  void close() override;
  void rekey(const Keyring& keyring) override;

 private:
  // The calls that the journal thread has not seen yet. It applies them in this order.
  struct Requests {
    bool close = false, stop = false;
    std::optional<std::uint32_t> reach;
    std::unique_ptr<Keyring> keyring;
    std::weak_ptr<User*> open;  // the session that open() has started
    std::optional<std::uint64_t> replace;
    std::optional<Record> record;  // without content for confirm()
    std::uint64_t needed = 0;
  };
  enum class State : std::uint8_t { closed, opening, open };

  template <class Change>
  void request(Change change);
  void request_append(Record record, std::uint64_t needed);
  void run();
  Requests take_requests(Instant until);
  void try_to_open(std::optional<std::uint64_t> replace);
  void close_store(std::string why);
  void post(const std::weak_ptr<User*>& session, std::function<void(User&)> callback);

  const std::unique_ptr<Store> store_;
  const std::shared_ptr<const Application> application_;

  // Application thread only. A session lasts from open() to close(); posted callbacks hold a weak
  // pointer to it, so that those of an ended session are dropped.
  std::shared_ptr<User*> session_;
  bool appending_ = false;

  // Journal thread only.
  State state_ = State::closed;
  std::weak_ptr<User*> served_;
  std::optional<Store::Opened> reported_;  // the last on_waiting() of this session

  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<Requests> requests_;  // guarded by mutex_
  io::Thread thread_;
};

}  // namespace starling::order
