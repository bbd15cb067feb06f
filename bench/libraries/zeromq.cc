// ZeroMQ: an XPUB socket that blocks instead of dropping, over TCP without encryption.
#include <zmq.h>

#include "bench/libraries/library.h"

namespace starling::bench {
namespace {

class ZeroMq final : public Library {
 public:
  explicit ZeroMq(Place place)
      : socket_(zmq_socket(zmq_ctx_new(), place.member == 0 ? ZMQ_XPUB : ZMQ_SUB)) {
    const std::string sender = "tcp://" + Place::address(0);
    const int on = 1, queued_max = 20'000;
    for (const int option : {ZMQ_SNDHWM, ZMQ_RCVHWM})
      zmq_setsockopt(socket_, option, &queued_max, sizeof queued_max);
    place.member == 0 ? zmq_setsockopt(socket_, ZMQ_XPUB_NODROP, &on, sizeof on)
                      : zmq_setsockopt(socket_, ZMQ_SUBSCRIBE, "", 0);
    require((place.member == 0 ? zmq_bind : zmq_connect)(socket_, sender.c_str()) == 0,
            "failed to open the ZeroMQ socket");
    zmq_msg_init(&message_);
  }
  std::size_t send(std::span<const std::string> payloads) override {
    std::size_t count = 0;
    while (count < payloads.size() &&
           zmq_send(socket_, payloads[count].data(), payloads[count].size(), ZMQ_DONTWAIT) >= 0)
      ++count;
    return count;
  }
  void receive(int timeout_ms) override {
    zmq_pollitem_t item{socket_, 0, ZMQ_POLLIN, 0};
    if (timeout_ms > 0) zmq_poll(&item, 1, timeout_ms);
    while (zmq_msg_recv(&message_, socket_, ZMQ_DONTWAIT) >= 0)
      on_payload(zmq_msg_data(&message_), zmq_msg_size(&message_));
  }

 private:
  void* socket_;
  zmq_msg_t message_;
};

}  // namespace

std::unique_ptr<Library> open_library(Place place) {
  return std::make_unique<ZeroMq>(place);
}

}  // namespace starling::bench
