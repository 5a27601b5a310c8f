# Time and memory over size, as SVG. rows_c1m.py defines $sizes.
set terminal svg size 900,360 font "sans,13" background "white"
set multiplot layout 1,2
set grid
set border 3
set tics nomirror
set key top left reverse Left
set xlabel "nodes, with 200 tasks each"
set xrange [0:*]
set yrange [0:*]
set xtics 1000
set style data linespoints
set style line 1 linecolor "#0072b2" linewidth 2 pointtype 7 pointsize 0.7
set style line 2 linecolor "#d55e00" linewidth 2 pointtype 5 pointsize 0.7
set style line 3 linecolor "#009e73" linewidth 2 pointtype 9 pointsize 0.8

set ylabel "seconds"
plot $sizes using 1:3 linestyle 1 title "all tasks run", \
     $sizes using 1:2 linestyle 2 title "all nodes join", \
     $sizes using 1:4 linestyle 3 title "all are back after a failover"

set ylabel "PSS of the leader, MB"
plot $sizes using 1:5 linestyle 1 title "with the tasks", \
     $sizes using 1:6 linestyle 2 title "without tasks"
unset multiplot
