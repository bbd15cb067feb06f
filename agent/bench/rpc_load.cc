#include "agent/bench/rpc_load.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <ctime>

#include "agent/api/rpc/messages.h"
#include "agent/base/event_loop.h"
#include "io/errno_text.h"

namespace starling::agent {
namespace {

// The thread checks for a stop request at least this often.
constexpr Duration load_wait_max = std::chrono::milliseconds(20);
// No response to an event is longer. The bound applies to an incomplete response.
constexpr std::size_t event_response_bytes_max = 64U << 10;

Duration thread_cpu_time() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + Duration(time.tv_nsec);
}

}  // namespace

RpcLoad::RpcLoad(int socket, const BenchSchedule& schedule, Duration timeout)
    : socket_(socket), schedule_(schedule), timeout_(timeout) {
  const BenchLoad& load = schedule_.load();
  RpcWriter out(request_);
  out.map(2);
  out.text("Command");
  out.text(load.order.empty() ? "event" : "publish");
  out.text("Seq");
  out.number(UINT64_MAX);
  sequence_at_ = request_.size() - sizeof(std::uint64_t);
  out.map(load.plain() ? 4 : 5);
  if (load.order.empty()) {
    out.text("Benchmark");
    out.boolean(true);
    out.text("Coalesce");
    out.boolean(false);
  } else {
    out.text("Order");
    out.text(load.order);
    out.text("Topic");
    out.text(schedule_.event_name());
    out.text("StarlingOnly");
    out.boolean(true);
  }
  if (!load.gossip.empty()) {
    out.text("Gossip");
    out.text(load.gossip);
  }
  out.text("Name");
  out.text(schedule_.event_name());
  out.text("Payload");
  out.bytes(as_bytes(random_payload(schedule_.payload_bytes())));
  payload_at_ = request_.size() - schedule_.payload_bytes();
  thread_ = std::jthread([this](const std::stop_token& stop) {
    prctl(PR_SET_TIMERSLACK, 1);  // the default slack of 50 us would count as latency
    run(stop);
    result_.cpu_time = thread_cpu_time();
    finished_.store(true, std::memory_order_release);  // pairs with finished()
  });
}

RpcLoad::Result RpcLoad::finish() {
  if (thread_.joinable()) thread_.join();
  return result_;
}

void RpcLoad::run(const std::stop_token& stop) {
  Instant progressed = EventLoop::now(), next_batch{};
  while (result_.error.empty()) {
    const Instant now = EventLoop::now();
    const bool offering =
        requested_ < schedule_.events() && now < schedule_.deadline() && !stop.stop_requested();
    const std::uint64_t completed_before = completed();
    if (completed_before == requested_) {
      if (!offering) return;
      progressed = now;
    } else if (now - progressed > timeout_) {
      result_.error = "agent did not respond to events";
      return;
    }
    const std::uint64_t end = std::min(schedule_.events(), completed() + schedule_.pending_max());
    if (offering && output_.empty() && now >= next_batch) {
      const std::uint64_t due = schedule_.due_by(now);
      add_requests(std::min(due, end));
      if (!output_.empty() && requested_ == due) next_batch = now + bench_batch_interval;
    }
    write_requests();

    Duration wait = load_wait_max;
    if (offering && output_.empty() && requested_ < end) {
      const Instant wake = std::max(schedule_.due(requested_), next_batch);
      wait = std::clamp(wake - EventLoop::now(), Duration::zero(), wait);
    }
    pollfd entry{.fd = socket_,
                 .events = static_cast<short>(POLLIN | (output_.empty() ? 0 : POLLOUT))};
    const timespec time{.tv_nsec = wait.count()};
    if (ppoll(&entry, 1, &time, nullptr) > 0 && entry.revents != POLLOUT) read_responses();
    if (completed() != completed_before) progressed = EventLoop::now();
  }
}

void RpcLoad::add_requests(std::uint64_t due) {
  const MutableBytes request = std::as_writable_bytes(std::span(request_));
  for (; requested_ < due && output_.size() < output_bytes_max; ++requested_) {
    Writer(request.subspan(sequence_at_)).u64(requested_);
    schedule_.header(requested_).write(request.subspan(payload_at_));
    output_ += request_;
  }
}

void RpcLoad::write_requests() {
  if (output_.empty()) return;
  const ssize_t sent =
      send(socket_, output_.data() + output_sent_, output_.size() - output_sent_, MSG_NOSIGNAL);
  if (sent < 0) {
    if (errno != EAGAIN && errno != EINTR) result_.error = "write: " + io::errno_text(errno);
    return;
  }
  output_sent_ += static_cast<std::size_t>(sent);
  if (output_sent_ < output_.size()) return;
  output_.clear();
  output_sent_ = 0;
}

void RpcLoad::read_responses() {
  std::array<char, 64U << 10> buffer;
  const ssize_t count = recv(socket_, buffer.data(), buffer.size(), 0);
  if (count <= 0) {
    if (count == 0 || (errno != EAGAIN && errno != EINTR)) result_.error = "client closed";
    return;
  }
  input_.append(buffer.data(), static_cast<std::size_t>(count));
  Reader in(as_bytes(input_));
  std::size_t consumed = 0;
  // A response to `publish` has a body, and a refusal can overtake earlier responses.
  const bool publishes = !schedule_.load().order.empty();
  while (in.left() > 0) {
    ResponseHeader header;
    read_value(in, header);
    if (publishes) msgpack::skip_value(in);
    if (!in.ok()) break;
    if ((publishes ? header.sequence >= requested_ : header.sequence != completed()) ||
        completed() == requested_) {
      result_.error = "invalid response from the agent";
      return;
    }
    consumed = in.offset();
    if (header.error.empty()) {
      ++result_.accepted;
    } else if (result_.refused++ == 0) {
      result_.refusal = header.error;
    }
  }
  input_.erase(0, consumed);
  if (input_.size() > event_response_bytes_max) result_.error = "invalid response from the agent";
  accepted_.store(result_.accepted, std::memory_order_relaxed);  // pairs with accepted_so_far()
}

}  // namespace starling::agent
