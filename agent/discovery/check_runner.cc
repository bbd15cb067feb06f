#include "agent/discovery/check_runner.h"

namespace starling::agent {

CheckRunner::~CheckRunner() {
  if (!worker_.running()) return;
  worker_loop_.post([this] { worker_loop_.stop(); });
  worker_.join();
}

bool CheckRunner::start_worker() {
  if (!worker_loop_.open()) return false;
  auto started = io::Thread::start_without_signals([this] {
    worker_loop_.run();
    probes_.clear();
  });
  if (started) worker_ = std::move(*started);
  return started.has_value();
}

CheckRunner::Id CheckRunner::start(const CheckSpec& check, CheckProbe::Done on_answer) {
  if (!worker_.running() && !start_worker()) return 0;
  (*receivers_)[++last_id_] = std::move(on_answer);
  worker_loop_.post([this, id = last_id_, check] {
    probes_.try_emplace(id, worker_loop_, check, own_environment());
    ask(id, check.interval);
  });
  return last_id_;
}

void CheckRunner::stop(Id id) {
  if (receivers_->erase(id) > 0) worker_loop_.post([this, id] { probes_.erase(id); });
}

void CheckRunner::ask(Id id, Duration interval) {
  if (!probes_.contains(id)) return;
  probes_.at(id).ask([this, id, interval](const CheckProbe::Answer& answer) {
    loop_.post([weak = std::weak_ptr(receivers_), id, answer] {
      if (const auto receivers = weak.lock(); receivers && receivers->contains(id))
        receivers->at(id)(answer);
    });
    worker_loop_.after(interval, [this, id, interval] { ask(id, interval); });
  });
}

}  // namespace starling::agent
