#include "order/journals/journal_thread.h"

#include <utility>

#include "io/clock.h"
#include "wire/base/check.h"

namespace starling::order {

namespace {

constexpr Duration keep_interval = std::chrono::seconds(1);

}  // namespace

JournalThread::JournalThread(std::unique_ptr<Store> store, ToApplication to_application)
    : store_(std::move(store)), to_application_(std::move(to_application)) {}

JournalThread::~JournalThread() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_one();
  store_->interrupt();
  thread_.join();
}

void JournalThread::open(User& user) {
  shared_->user = &user;
  {
    const std::lock_guard lock(mutex_);
    CHECK(!batch_);
    open_requested_ = true;
  }
  start_thread();
  changed_.notify_one();
}

void JournalThread::append(Batch batch) {
  {
    const std::lock_guard lock(mutex_);
    CHECK(!batch_ && !open_requested_);
    batch_ = std::move(batch);
  }
  changed_.notify_one();
}

void JournalThread::close() {
  {
    const std::lock_guard lock(mutex_);
    CHECK(!batch_ && !open_requested_);
    closing_ = true;
  }
  changed_.notify_one();
}

void JournalThread::start_thread() {
  if (thread_.running()) return;
  auto started = io::Thread::start([this] { run(); });
  if (started) {
    thread_ = std::move(*started);
  } else {
    post_to_user([why = started.error()](User& user) { user.on_waiting("", why); });
  }
}

void JournalThread::run() {
  constexpr Instant at_once{};  // in the past, and safe from overflow
  Instant next_open = at_once;
  Instant next_keep = io::MonotonicClock::now() + keep_interval;
  for (;;) {
    bool closes = false, opens = false;
    std::optional<Batch> batch;
    {
      std::unique_lock lock(mutex_);
      const Instant now = io::MonotonicClock::now();
      const Duration pause = std::max(
          Duration::zero(), (open_requested_ ? std::min(next_open, next_keep) : next_keep) - now);
      const auto has_work = [&] {
        return stopping_ || batch_ || closing_ || (open_requested_ && next_open == at_once);
      };
      changed_.wait_for(lock, pause, has_work);
      if (stopping_) return;
      closes = std::exchange(closing_, false);
      opens = open_requested_;
      batch = batch_;
    }
    if (closes) store_->close();
    if (batch) {
      Store::Appended appended = store_->append(*batch);
      {
        const std::lock_guard lock(mutex_);
        batch_.reset();
      }
      post_to_user([appended = std::move(appended)](User& user) {
        user.on_appended(appended.result, appended.why);
      });
      next_open = at_once;
    }
    const Instant now = io::MonotonicClock::now();
    if (opens && now >= next_open) {
      try_to_open();
      next_open = io::MonotonicClock::now() + open_again;
    }
    if (now >= next_keep) {
      store_->keep();
      next_keep = now + keep_interval;
    }
  }
}

void JournalThread::try_to_open() {
  Store::Opened opened = store_->open();
  if (opened.open) {
    {
      const std::lock_guard lock(mutex_);
      open_requested_ = false;
    }
    reported_writer_.clear();
    reported_why_.clear();
    post_to_user([kept = std::move(opened.kept)](User& user) { user.on_open(kept); });
    return;
  }
  if (opened.writer == reported_writer_ && opened.why == reported_why_) return;
  reported_writer_ = opened.writer;
  reported_why_ = opened.why;
  post_to_user(
      [opened = std::move(opened)](User& user) { user.on_waiting(opened.writer, opened.why); });
}

void JournalThread::post_to_user(std::function<void(User&)> what) {
  to_application_([shared = std::weak_ptr(shared_), what = std::move(what)] {
    if (const auto there = shared.lock()) what(*there->user);
  });
}

}  // namespace starling::order
