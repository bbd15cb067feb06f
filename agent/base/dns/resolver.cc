#include "agent/base/dns/resolver.h"

#include <condition_variable>
#include <deque>
#include <list>
#include <mutex>

#include "io/thread/thread.h"

namespace starling::agent {
namespace {

constexpr std::size_t abandoned_max = 64;
// Interval for checking running lookups against the timeout.
constexpr Duration lookup_check_interval = std::chrono::seconds(1);

}  // namespace

struct Resolver::Shared {
  struct Job {
    std::string text;
    std::uint16_t default_port;
    std::function<void(const Answer&)> on_answer;
  };
  struct Running {
    Job job;
    Instant since;
    bool abandoned = false;  // a timeout was reported and the thread was replaced
  };
  std::mutex mutex;  // guards everything here
  std::condition_variable changed;
  std::deque<Job> jobs;
  std::list<std::shared_ptr<Running>> running;
  EventLoop* loop = nullptr;  // null once the Resolver is destroyed
  std::size_t threads = 0, idle = 0, abandoned = 0;
  std::size_t threads_max = 1;
  LookUp look_up;
};

Resolver::Resolver(EventLoop& loop, std::size_t at_once, LookUp look_up, Duration time_max)
    : loop_(loop), time_max_(time_max), shared_(std::make_shared<Shared>()) {
  shared_->loop = &loop;
  shared_->threads_max = at_once;
  shared_->look_up = std::move(look_up);
}

Resolver::~Resolver() {
  loop_.cancel(timer_);
  const std::lock_guard lock(shared_->mutex);
  shared_->loop = nullptr;
  shared_->jobs.clear();
  shared_->changed.notify_all();
}

void Resolver::work(const std::shared_ptr<Shared>& shared) {
  std::unique_lock lock(shared->mutex);
  for (;;) {
    ++shared->idle;
    shared->changed.wait(lock, [&] { return shared->loop == nullptr || !shared->jobs.empty(); });
    --shared->idle;
    if (shared->loop == nullptr) return;
    const auto self = std::make_shared<Shared::Running>(
        Shared::Running{.job = std::move(shared->jobs.front()), .since = EventLoop::now()});
    const Shared::Job& job = self->job;
    shared->jobs.pop_front();
    shared->running.push_back(self);
    lock.unlock();
    Answer answer = shared->look_up(job.text, job.default_port);
    lock.lock();
    if (self->abandoned) {
      --shared->abandoned;
      return;
    }
    shared->running.remove(self);
    if (shared->loop == nullptr) return;
    shared->loop->post(
        [on_answer = job.on_answer, answer = std::move(answer)] { on_answer(answer); });
  }
}

void Resolver::fail_newest_job(const std::string& why) {
  const Shared::Job job = std::move(shared_->jobs.back());
  shared_->jobs.pop_back();
  shared_->loop->post([on_answer = job.on_answer, error = "lookup " + job.text + ": " + why] {
    on_answer(std::unexpected(error));
  });
}

void Resolver::start_thread() {
  if (shared_->jobs.size() <= shared_->idle || shared_->threads >= shared_->threads_max) return;
  auto thread = io::Thread::start([shared = shared_] { work(shared); });
  if (thread) {
    thread->detach();
    ++shared_->threads;
  } else if (shared_->threads == 0) {
    fail_newest_job(thread.error());
  }
}

void Resolver::abandon_timed_out() {
  timer_ = 0;
  const std::lock_guard lock(shared_->mutex);
  for (auto at = shared_->running.begin(); at != shared_->running.end();) {
    Shared::Running& slow = **at;
    if (EventLoop::now() - slow.since < time_max_ || shared_->abandoned == abandoned_max) break;
    slow.abandoned = true;
    ++shared_->abandoned;
    --shared_->threads;
    loop_.post([on_answer = slow.job.on_answer, text = slow.job.text] {
      on_answer(std::unexpected("lookup " + text + ": i/o timeout"));
    });
    at = shared_->running.erase(at);
    start_thread();
  }
  if (shared_->running.empty() && shared_->jobs.empty()) return;
  timer_ = loop_.after(lookup_check_interval, [this] { abandon_timed_out(); });
}

void Resolver::resolve(std::string text, std::uint16_t default_port,
                       std::function<void(const Answer&)> on_answer) {
  const std::lock_guard lock(shared_->mutex);
  shared_->jobs.push_back({std::move(text), default_port, std::move(on_answer)});
  start_thread();
  shared_->changed.notify_one();
  if (timer_ == 0) timer_ = loop_.after(lookup_check_interval, [this] { abandon_timed_out(); });
}

}  // namespace starling::agent
