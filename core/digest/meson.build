core_control_sources += files('responder.cc', 'coded_symbol_sender.cc', 'delivery.cc', 'digest_sum.cc', 'digest_table.cc',
  'exchange.cc',
  'range_stream.cc', 'range_window.cc', 'rateless.cc', 'record_sender.cc', 'symbol.cc')
# Optimizing for size would put function calls into the vector loops.
core_sources += files('kernels.cc')
