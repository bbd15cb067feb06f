#include "io/journal/journal_thread.h"

#include <utility>

#include "io/clock.h"
#include "wire/base/check.h"

namespace starling::order {

namespace {

// Bounds how late a standby sees a new holder.
constexpr Duration open_interval = std::chrono::milliseconds(200);
constexpr Duration maintain_interval = std::chrono::milliseconds(100);

}  // namespace

// ---- the application's thread -------------------------------------------------------------------

template <class Change>
void JournalThread::request(Change change) {
  {
    const std::lock_guard lock(mutex_);
    change(requests_ ? *requests_ : requests_.emplace(Requests{}));
  }
  changed_.notify_one();
}

JournalThread::JournalThread(std::unique_ptr<Store> store, Application application)
    : store_(std::move(store)),
      application_(std::make_shared<const Application>(std::move(application))) {}

JournalThread::~JournalThread() {
  close();
  request([](Requests& requests) { requests.close = requests.stop = true; });
  thread_.join();
}

void JournalThread::open(User& user) {
  CHECK(!session_);
  session_ = std::make_shared<User*>(&user);
  request([&](Requests& requests) { requests.open = session_; });
  if (thread_.running()) return;
  if (auto started = io::Thread::start([this] { run(); })) {
    thread_ = std::move(*started);
  } else {
    post(session_, [error = started.error()](User& waiting) { waiting.on_waiting({}, error); });
  }
}

void JournalThread::take_over(const Holder& holder) {
  request([&](Requests& requests) { requests.replace = holder.version; });
}

void JournalThread::set_reach(std::uint32_t members) {
  request([&](Requests& requests) { requests.reach = members; });
}

void JournalThread::rekey(const Keyring& keyring) {
  request([&](Requests& requests) { requests.keyring = std::make_unique<Keyring>(keyring); });
}

void JournalThread::append(Record record, std::uint64_t needed) {
  CHECK(!record.content->empty() && record.content->size() <= record_bytes_max());
  request_append(std::move(record), needed);
}

void JournalThread::confirm() {
  request_append({}, 0);
}

void JournalThread::request_append(Record record, std::uint64_t needed) {
  CHECK(session_ && !appending_);
  appending_ = true;
  request([&](Requests& requests) {
    requests.record = std::move(record);
    requests.needed = needed;
  });
}

void JournalThread::close() {
  if (!session_) return;
  session_.reset();
  appending_ = false;
  request([&](Requests& requests) {
    requests.close = true;
    requests.open.reset();
    requests.replace.reset();
    requests.record.reset();
    store_->set_interrupted(true);
  });
}

void JournalThread::post(const std::weak_ptr<User*>& session, std::function<void(User&)> callback) {
  application_->post([this, session, callback = std::move(callback)] {
    if (session.expired()) return;
    const auto application = application_;  // the callback may destroy the journal
    callback(**session_);
    if (application.use_count() > 1) application->after_callback();
  });
}

// ---- the journal's thread -----------------------------------------------------------------------

JournalThread::Requests JournalThread::take_requests(Instant until) {
  std::unique_lock lock(mutex_);
  const auto has_requests = [this] { return requests_.has_value(); };
  if (state_ == State::closed) changed_.wait(lock, has_requests);
  const Instant now = io::MonotonicClock::now();
  if (until > now) changed_.wait_for(lock, until - now, has_requests);
  store_->set_interrupted(false);
  return std::exchange(requests_, std::nullopt).value_or(Requests{});
}

void JournalThread::run() {
  for (Instant due{};;) {
    const Requests requests = take_requests(due);
    if (requests.close) {
      store_->close();
      state_ = State::closed;
    }
    if (requests.stop) return;
    if (requests.reach) store_->set_reach(*requests.reach);
    if (requests.keyring) store_->rekey(*requests.keyring);
    if (!requests.open.expired()) {
      served_ = requests.open;
      state_ = State::opening;
      reported_.reset();
      due = {};
    }
    if (state_ == State::open && requests.record) {
      Store::Appended appended = requests.record->content
                                     ? store_->append(*requests.record, requests.needed)
                                     : store_->confirm();
      if (appended.result == Result::failed) {
        close_store(std::move(appended.error));
      } else {
        post(served_, [this, appended = std::move(appended)](User& user) {
          appending_ = false;
          user.on_appended(appended.result, appended.error);
        });
      }
    }
    const Instant now = io::MonotonicClock::now();
    if (state_ == State::opening && (now >= due || requests.replace)) {
      try_to_open(requests.replace);
      due = now + open_interval;
    } else if (state_ == State::open && now >= due) {
      if (std::string why = store_->maintain(); !why.empty()) close_store(std::move(why));
      due = now + maintain_interval;
    }
  }
}

// Only the application's thread can tell whether an append is pending when the callback runs.
void JournalThread::close_store(std::string why) {
  post(served_, [this, why = std::move(why)](User& user) {
    const bool appending = appending_;
    close();
    appending ? user.on_appended(Result::failed, why) : user.on_lost(why);
  });
  state_ = State::closed;
}

void JournalThread::try_to_open(std::optional<std::uint64_t> replace) {
  Store::Opened opened = store_->open(replace);
  if (!opened.warning.empty()) {
    application_->post([weak = std::weak_ptr(application_), warning = opened.warning] {
      if (const auto application = weak.lock()) application->warn(warning);
    });
  }
  if (opened.open) {
    state_ = State::open;
    post(served_, [records = std::move(opened.records)](User& user) mutable {
      user.on_open(std::move(records));
    });
    return;
  }
  if (!replace && reported_ && reported_->error == opened.error &&
      reported_->holder.name == opened.holder.name &&
      reported_->holder.version == opened.holder.version) {
    return;
  }
  reported_ = opened;
  post(served_, [opened](User& user) { user.on_waiting(opened.holder, opened.error); });
}

}  // namespace starling::order
