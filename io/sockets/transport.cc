#include "io/sockets/transport.h"

#include <linux/time_types.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>

#include <algorithm>
#include <cerrno>

#include "io/clock.h"
#include "io/errno_text.h"

namespace starling::io {

namespace {

// Calls epoll_pwait2, for which glibc has no wrapper before version 2.35.
int epoll_wait_precisely([[maybe_unused]] int epoll, [[maybe_unused]] std::span<epoll_event> events,
                         [[maybe_unused]] Duration at_most) {
#ifdef __NR_epoll_pwait2
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(at_most);
  const __kernel_timespec timeout{seconds.count(), (at_most - seconds).count()};
  return static_cast<int>(
      ::syscall(__NR_epoll_pwait2, epoll, events.data(), events.size(), &timeout, nullptr, 0L));
#else
  errno = ENOSYS;
  return -1;
#endif
}

}  // namespace

std::expected<std::unique_ptr<SocketTransport>, std::string> SocketTransport::create(
    const TransportOptions& options, BoundSockets sockets) {
  std::unique_ptr<SocketTransport> transport(new SocketTransport);
  transport->bound_ = sockets.bound;
  transport->wake_ = File(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
  if (!transport->poller_.open() || !transport->wake_.open()) {
    return std::unexpected("open epoll and eventfd: " + errno_text(errno));
  }
  auto datagrams = SocketDatagrams::create(options, std::move(sockets.datagrams), sockets.family,
                                           transport->counters_);
  if (!datagrams) return std::unexpected(std::move(datagrams.error()));
  transport->datagrams_ = std::move(*datagrams);
  auto streams = SocketStreams::create(options, std::move(sockets.listener), transport->poller_,
                                       transport->counters_);
  if (!streams) return std::unexpected(std::move(streams.error()));
  transport->streams_ = std::move(*streams);
  const bool watched = transport->poller_.add(transport->wake_.descriptor(),
                                              {.kind = PollTag::Kind::wake}, EPOLLIN) &&
                       transport->poller_.add(transport->datagrams_->descriptor(),
                                              {.kind = PollTag::Kind::datagrams}, EPOLLIN);
  if (!watched) return std::unexpected("register the sockets with epoll: " + errno_text(errno));
  return transport;
}

void SocketTransport::wait(Duration at_most) {
  const bool ready_now = woken_ || ready_count_ > 0 || datagrams_->received() || streams_->due();
  woken_ = false;
  if (ready_now || at_most <= Duration::zero()) return;
  if (const Instant due = streams_->next_due(); due != Instant::max()) {
    at_most = std::clamp(due - MonotonicClock::now(), Duration::zero(), at_most);
  }
  poll(at_most);
  woken_ = false;
  fresh_ = true;
}

void SocketTransport::wake() {
  const std::uint64_t one = 1;
  // The write fails only if the counter is full, and then the eventfd is already readable.
  [[maybe_unused]] const ssize_t written = ::write(wake_.descriptor(), &one, sizeof one);
}

TransportStats SocketTransport::stats() const {
  TransportStats stats = Transport::stats();
  stats.socket_drops = socket_drops(datagrams_->descriptor());
  return stats;
}

void SocketTransport::poll(Duration at_most) {
  int result = -1;
  if (precise_timeouts_) {
    result = epoll_wait_precisely(poller_.descriptor(), ready_, at_most);
    // Linux before 5.11 returns ENOSYS. A seccomp filter can return any error.
    if (result < 0 && errno != EINTR) precise_timeouts_ = false;
  }
  if (!precise_timeouts_) {
    const auto up = std::chrono::ceil<std::chrono::milliseconds>(at_most).count();
    const auto timeout = static_cast<int>(std::min<std::int64_t>(up, 1'000'000));
    result = ::epoll_wait(poller_.descriptor(), ready_.data(), ready_max, timeout);
  }
  ready_count_ = 0;
  datagrams_->set_readable(false);
  for (int i = 0; i < result; ++i) {
    const PollTag tag = PollTag::from(ready_[static_cast<std::size_t>(i)].data.u64);
    if (tag.kind == PollTag::Kind::wake) {
      std::uint64_t wakes = 0;
      woken_ = ::read(wake_.descriptor(), &wakes, sizeof wakes) > 0;
    }
    if (tag.kind == PollTag::Kind::datagrams) datagrams_->set_readable(true);
    if (tag.kind == PollTag::Kind::wake || tag.kind == PollTag::Kind::datagrams) continue;
    ready_[static_cast<std::size_t>(ready_count_++)] = ready_[static_cast<std::size_t>(i)];
  }
}

std::size_t SocketTransport::deliver(StreamTransport::Sink& sink) {
  // Skip the system call if wait() just fetched events. A shard that never waits fetches them here.
  if (ready_count_ == 0 && !fresh_) {
    const bool woken = woken_;
    poll(Duration::zero());
    woken_ = woken_ || woken;
  }
  fresh_ = false;
  const std::span<const epoll_event> ready(ready_.data(), static_cast<std::size_t>(ready_count_));
  ready_count_ = 0;
  return streams_->deliver(ready, sink);
}

}  // namespace starling::io
