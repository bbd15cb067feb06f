// Zenoh peers over TLS, with blocking congestion control. The working directory has ca.pem,
// cert.pem and key.pem.
#include <poll.h>
#include <zenoh.h>

#include "bench/libraries/library.h"

namespace starling::bench {
namespace {

class Zenoh final : public Library {
 public:
  explicit Zenoh(Place place) {
    const auto endpoints = [](int member) {
      return "{endpoints:['tls/" + Place::address(member) + "']},";
    };
    const std::string text =
        "{mode:'peer',listen:" + endpoints(place.member) +
        (place.member == 0 ? "" : "connect:" + endpoints(0)) +
        "scouting:{multicast:{enabled:false},gossip:{enabled:false}},"
        "transport:{shared_memory:{enabled:false},link:{tls:{root_ca_certificate:'ca.pem',"
        "listen_private_key:'key.pem',listen_certificate:'cert.pem'}}}}";
    z_owned_config_t config;
    require(zc_config_from_str(&config, text.c_str()) == 0 &&
                z_open(&session_, z_move(config), nullptr) == 0,
            "failed to open the Zenoh session");
    z_view_keyexpr_t key;
    z_view_keyexpr_from_str(&key, "e");
    if (place.member == 0) {
      z_publisher_options_t options;
      z_publisher_options_default(&options);
      options.congestion_control = Z_CONGESTION_CONTROL_BLOCK;
      z_declare_publisher(z_loan(session_), &publisher_, z_loan(key), &options);
      return;
    }
    z_owned_closure_sample_t callback;
    z_closure_sample(&callback, on_sample, nullptr, nullptr);
    z_declare_background_subscriber(z_loan(session_), z_loan(key), z_move(callback), nullptr);
  }
  std::size_t send(std::span<const std::string> payloads) override {
    for (const std::string& payload : payloads) {
      z_owned_bytes_t bytes;
      z_bytes_copy_from_buf(&bytes, reinterpret_cast<const std::uint8_t*>(payload.data()),
                            payload.size());
      require(z_publisher_put(z_loan(publisher_), z_move(bytes), nullptr) == 0,
              "failed to publish");
    }
    return payloads.size();
  }
  // Zenoh's own threads deliver.
  void receive(int timeout_ms) override {
    if (timeout_ms > 0) poll(nullptr, 0, timeout_ms);
  }

 private:
  static void on_sample(z_loaned_sample_t* sample, void*) {
    std::uint8_t header[payload_header_bytes];
    z_bytes_reader_t reader = z_bytes_get_reader(z_sample_payload(sample));
    z_bytes_reader_read(&reader, header, sizeof header);
    on_payload(header, z_bytes_len(z_sample_payload(sample)));
  }

  z_owned_session_t session_;
  z_owned_publisher_t publisher_;
};

}  // namespace

std::unique_ptr<Library> open_library(Place place) {
  return std::make_unique<Zenoh>(place);
}

}  // namespace starling::bench
