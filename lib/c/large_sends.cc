#include "lib/c/large_sends.h"

#include "lib/c/node.h"

namespace starling::capi {
namespace {

constexpr std::size_t send_step_bytes = 64u << 10;
constexpr std::size_t signed_header_bytes = member::SignedPayload::header_bytes;
constexpr Duration send_retry_interval = std::chrono::milliseconds(1);

}  // namespace

Bytes LargeSends::Prepared::with_header(std::string_view header) const {
  CHECK(header.size() == signed_header_bytes);
  std::ranges::copy(as_bytes(header), bytes.begin());
  return bytes;
}

int LargeSends::start(Send send) {
  if (const int code = node_.admit()) return code;
  if (lent_bytes_ >= member::EventQueue::held_bytes_max) return fail(STARLING_EBUSY);
  Copy copy{std::make_shared<std::vector<std::byte>>(signed_header_bytes),
            send.borrowed && node_.kind == NodeKind::polled};
  copy.bytes->reserve(signed_header_bytes + send.payload.size());
  Job job{std::move(send), std::move(copy), {}, {}};
  if (!job.copy.in_steps) return advance(job, SIZE_MAX);
  node_.member().context().timers.after({}, [this] { step(); });
  current_ = std::move(job);
  return STARLING_OK;
}

// Returns STARLING_EBUSY until the event has been submitted or refused.
int LargeSends::advance(Job& job, std::size_t bytes_max) {
  std::vector<std::byte>& bytes = *job.copy.bytes;
  if (Bytes& rest = job.send.payload; !rest.empty()) {
    const Bytes part = rest.first(std::min(rest.size(), bytes_max));
    bytes.insert(bytes.end(), part.begin(), part.end());
    job.hasher.add(part);
    rest = rest.subspan(part.size());
    if (!rest.empty()) return STARLING_EBUSY;
    job.digest = job.hasher.finish();
  }
  const Prepared prepared{bytes, Bytes(bytes).subspan(signed_header_bytes), job.digest};
  node_.member().large_events().remember(job.copy.bytes, prepared.payload, job.digest);
  const auto lent = lent_.emplace(job.send.id, job.copy);
  lent_bytes_ += bytes.size();
  const int code = submit(job.send, prepared);
  if (code == STARLING_OK) return code;
  lent_bytes_ -= bytes.size();
  lent_.erase(lent);
  return code;
}

// If the heap is full, no result will release the copies, and the engine may have them already.
// They stay until the node ends, under an unused id and outside the quota.
int LargeSends::submit(const Send& send, const Prepared& prepared) {
  try {
    return send.submit(prepared);
  } catch (const std::bad_alloc&) {
    while (auto lent = lent_.extract(send.id)) {
      lent_bytes_ -= lent.mapped().bytes->size();
      lent.key() = -1;
      lent_.insert(std::move(lent));
    }
    throw;
  }
}

void LargeSends::step() {
  const int code = guarded([this] {
    const int result = advance(*current_, send_step_bytes);
    if (result == STARLING_EBUSY) {
      const Duration delay = current_->send.payload.empty() ? send_retry_interval : Duration();
      node_.member().context().timers.after(delay, [this] { step(); });
    } else if (result != STARLING_OK) {
      discard(current_->copy);
    }
    return result;
  });
  if (code == STARLING_EBUSY) return;
  const Send send = std::exchange(current_, std::nullopt)->send;
  if (code != STARLING_OK) {
    node_.requests.complete(send.id, OwnedEvent{.fields = {.result = code},
                                                .name = starling_last_error(),
                                                .pairs = send.failure_pairs});
  }
  for (const auto& callback : std::exchange(awaiting_idle_, {})) callback();
}

void LargeSends::when_idle(std::function<void()> callback) {
  busy() ? awaiting_idle_.push_back(std::move(callback)) : callback();
}

// The other copies could be made faster than the steps free them.
void LargeSends::discard(const Copy& copy) {
  if (copy.in_steps) node_.pending.release(std::move(*copy.bytes));
}

void LargeSends::release(starling_request id) {
  while (const auto lent = lent_.extract(id)) {
    lent_bytes_ -= lent.mapped().bytes->size();
    discard(lent.mapped());
  }
}

}  // namespace starling::capi
